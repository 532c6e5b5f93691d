// raftctl forget-clients: clears the filter of expired clients.
#include "commands.hpp"
#include "output.hpp"
#include "survey.hpp"

#include <fmt/format.h>

namespace raftctl {

Report forget_clients(const Cluster& cluster, const Arguments& given) {
  const Node contact = checked_survey(cluster).contact;
  confirm(given,
          "If an expired client then repeats an old request, the request is executed again. Stop such clients first.");
  Change request;
  request.path = "/raft/forget-clients";
  const Answer answer = cluster.renewed().change(request, contact);
  return {fmt::format("The cluster has forgotten the clients that expired before entry {}.\n"
                      "If one of them repeats an old request, the request is executed again.\n",
                      number_in(content_of(answer, ""), "index")),
          answer.body};
}

}  // namespace raftctl

#include <libraft/http/node_names.hpp>

#include "support/catch.hpp"

#include <memory>
#include <set>
#include <vector>

using libraft::http::node_id_of;
using libraft::http::NodeCard;
using libraft::http::NodeNames;

namespace {

std::unique_ptr<NodeNames> names_of(const std::vector<std::string>& all) {
  auto names = std::make_unique<NodeNames>();
  for (const std::string& name : all) names->add(node_id_of(name), name);
  return names;
}

}  // namespace

TEST_CASE("the id of a name never changes") {
  CHECK(node_id_of("n1").value == 0xd733a26dd4b49b94u);
  CHECK(node_id_of("node-8081").value == 0xb40ffe5a9214a74fu);
}

TEST_CASE("no name has the id 0, and short names have different ids") {
  std::set<libraft::NodeId> ids;
  for (int i = 0; i < 10000; ++i) ids.insert(node_id_of("node-" + std::to_string(i)));
  CHECK(ids.size() == 10000);
  CHECK_FALSE(ids.contains(libraft::NodeId{}));
}

TEST_CASE("the name of a node is UTF-8 and never changes") {
  NodeNames names;
  for (const char* name : {"", "\xff", "n1", "other"}) names.add({1}, name);
  CHECK(names.card({1}) == NodeCard{"n1", "n1", ""});
}

TEST_CASE("a node is shown by its name until its display name is known") {
  const auto names = names_of({"node-8081", "node-8082"});
  const auto id = node_id_of("node-8082");
  CHECK(names->name(id) == "node-8082");
  CHECK(names->display_name(id) == "node-8082");
  CHECK(names->client_url(id).empty());
  names->learn(id, "n2", "http://localhost:8082");
  CHECK(names->name(id) == "node-8082");
  CHECK(names->display_name(id) == "n2");
  CHECK(names->client_url(id) == "http://localhost:8082");
}

TEST_CASE("learn ignores texts that are empty or not UTF-8") {
  const auto names = names_of({"n1"});
  names->learn(node_id_of("n1"), "one", "http://a:1");
  names->learn(node_id_of("n1"), "", "");
  names->learn(node_id_of("n1"), "\xff", "\xff");
  names->learn({7}, "", "http://b:1");
  CHECK(names->cards() == std::map<libraft::NodeId, NodeCard>{{node_id_of("n1"), {"n1", "one", "http://a:1"}}});
}

TEST_CASE("an unknown node that introduces itself gets its display name, or its id, as its name") {
  NodeNames names;
  names.learn(node_id_of("n4"), "n4", "http://d:1");
  names.learn({0xab}, "five", "http://e:1");
  CHECK(names.cards() == std::map<libraft::NodeId, NodeCard>{{node_id_of("n4"), {"n4", "n4", "http://d:1"}},
                                                             {{0xab}, {"00000000000000ab", "five", "http://e:1"}}});
}

TEST_CASE("two nodes with the same display name are shown by their names") {
  const auto names = names_of({"node-8081", "node-8082", "node-8083"});
  names->learn(node_id_of("node-8081"), "n1", "");
  names->learn(node_id_of("node-8082"), "n1", "");
  names->learn(node_id_of("node-8083"), "n3", "");
  CHECK(names->display_name(node_id_of("node-8081")) == "node-8081");
  CHECK(names->display_name(node_id_of("node-8082")) == "node-8082");
  CHECK(names->display_name(node_id_of("node-8083")) == "n3");
}

TEST_CASE("no node is shown as an empty text, and an unknown node by its id") {
  const auto names = names_of({"n1"});
  CHECK(names->name(std::nullopt).empty());
  CHECK(names->display_name(std::nullopt).empty());
  CHECK(names->client_url(std::nullopt).empty());
  CHECK(names->display_name(libraft::NodeId{0xab}) == "00000000000000ab");
}

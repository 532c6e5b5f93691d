#include <libraft/configuration.hpp>

namespace libraft {

MemberAttributes attributes_of(const Configuration& configuration, NodeId id) {
  for (const MemberAttributes& member : configuration.attributes) {
    if (member.id == id) return member;
  }
  return {id};
}

}  // namespace libraft

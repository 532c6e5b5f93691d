#include "core/attributes.hpp"

#include "core/members.hpp"

#include <algorithm>
#include <utility>

namespace libraft::core {

std::uint32_t priority_of(const Configuration& configuration, NodeId id) {
  for (const MemberAttributes& member : configuration.attributes) {
    if (member.id == id) return member.priority;
  }
  return MemberAttributes{}.priority;
}

bool campaigns_before(const Configuration& configuration, NodeId first, NodeId second) {
  const std::uint32_t of_first = priority_of(configuration, first);
  const std::uint32_t of_second = priority_of(configuration, second);
  return of_first != of_second ? of_first > of_second : first < second;
}

void update_attributes(Configuration& configuration, const MemberUpdate& update) {
  MemberAttributes member = attributes_of(configuration, update.id);
  if (update.priority) member.priority = *update.priority;
  if (update.metadata) member.metadata = *update.metadata;
  std::erase_if(configuration.attributes, [&](const MemberAttributes& other) { return other.id == update.id; });
  configuration.attributes.push_back(std::move(member));
  normalize_attributes(configuration);
}

bool has_attributes(const Configuration& configuration, const MemberUpdate& update) {
  const MemberAttributes member = attributes_of(configuration, update.id);
  return update.priority.value_or(member.priority) == member.priority &&
         update.metadata.value_or(member.metadata) == member.metadata;
}

void normalize_attributes(Configuration& configuration) {
  std::vector<MemberAttributes>& all = configuration.attributes;
  std::erase_if(all, [&](const MemberAttributes& member) {
    return member == MemberAttributes{member.id} || !is_member(configuration, member.id);
  });
  std::sort(all.begin(), all.end(), [](const MemberAttributes& a, const MemberAttributes& b) { return a.id < b.id; });
}

}  // namespace libraft::core

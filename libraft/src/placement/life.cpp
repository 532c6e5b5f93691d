#include "placement/life.hpp"

namespace libraft::placement {

// A host that has left a placement may have voted in the next one, and may have lost those data in the same crash.
Life::Life(Start start)
    : stage_(start.has_data   ? Stage::founding
             : start.has_left ? Stage::waiting
                              : Stage::unused),
      may_found_(start.may_found),
      given_up_(start.given_up),
      left_(start.left) {}

void Life::on_asked() {
  if (stage_ == Stage::unused) stage_ = may_found_ ? Stage::founding : Stage::waiting;
}

void Life::on_founding_seen() {
  if (stage_ == Stage::unused && may_found_) stage_ = Stage::founding;
}

void Life::on_told_of(Incarnation founder) {
  if (!serves() || leaving_ || (founder == given_up_ && founder != Incarnation{})) return;
  stage_ = Stage::member;
  awaited_ = may_join({founder, {}}) ? founder : left_;
}

void Life::on_entry() {
  if (leaving_ && leaving_->needs_empty_log) leaving_.reset();
}

void Life::on_read() {
  if (stage_ == Stage::founding) stage_ = Stage::member;
}

Reaction Life::on_meeting(const Meeting& meeting) {
  const Reaction reaction = reaction_to(meeting);
  if (stage_ == Stage::removed || leaving_) return Reaction::none;
  // The operator has decided against that placement, which still knows the earlier disk of this host.
  if (meeting.other.founder == given_up_) return reaction > Reaction::follow ? Reaction::refuse : Reaction::none;
  if (reaction == Reaction::follow) {
    const bool is_empty = meeting.own.standing.is_empty;
    if (is_empty && !may_join(meeting.other) && !descends(meeting.other, meeting.own)) return Reaction::refuse;
    if (!is_empty) left_ = meeting.own.founder;
    leave({LifeStep::Kind::follow, meeting.other.founder, meeting.host, is_empty});
  }
  if (reaction == Reaction::stop) stage_ = Stage::stopped;
  return reaction;
}

void Life::give_way(Incarnation own, Incarnation other) {
  if (stage_ == Stage::removed) return;
  given_up_ = own;
  left_ = {};
  leave({LifeStep::Kind::give_way, other});
}

bool Life::may_join(const Side& other) const {
  return left_ == Incarnation{} || other.founder == left_ || descends(other, {left_, {}});
}

/// A host that has stopped serves again only when it has left its placement.
void Life::leave(LifeStep step) {
  leaving_ = step;
  if (serves()) stage_ = Stage::member;
}

std::optional<LifeStep> Life::next_step(Node node) const {
  if (stage_ == Stage::removed) {
    return settled_ == stage_ ? std::nullopt : std::optional(LifeStep{LifeStep::Kind::retire});
  }
  if (leaving_) return leaving_;
  if (stage_ == Stage::stopped && settled_ != stage_) return LifeStep{LifeStep::Kind::stop_groups};
  if (node == Node::running || stage_ < Stage::founding) return std::nullopt;
  return LifeStep{LifeStep::Kind::open, awaited_};
}

void Life::on_step_ended(const LifeStep& step, bool has_succeeded) {
  using Kind = LifeStep::Kind;
  // Even a recovery that has failed may have set the data aside.
  if (step.kind == Kind::recover && serves()) stage_ = Stage::member;
  if (!has_succeeded || step.kind == Kind::open) return;
  if (step.kind == Kind::stop_groups || step.kind == Kind::retire) {
    settled_ = step.kind == Kind::retire ? Stage::removed : Stage::stopped;
    return;
  }
  awaited_ = step.founder;
  // The operator may have given way meanwhile. Any other decision was about the data that are gone now.
  if (leaving_ == step || (leaving_ && leaving_->kind == Kind::follow)) leaving_.reset();
  if (stage_ == Stage::removed || leaving_) return;
  stage_ = Stage::member;
  settled_.reset();
}

}  // namespace libraft::placement

// The messages that the conformance suite for transports sends. Each request has a unique number, which is the term of
// the request and of its reply. The suite recognises both by it. A message without a term has it as its `founder`.
#pragma once

#include <libraft/message.hpp>

#include <cstddef>
#include <cstdint>
#include <string>

namespace libraft::testkit {

/// The first number that a double cannot hold: a transport that converts numbers to doubles alters it.
inline constexpr std::uint64_t kFirstNumber = (std::uint64_t{1} << 53) + 1;

enum class RequestKind { pre_vote, request_vote, append_entries, install_snapshot, timeout_now, read_index };
inline constexpr RequestKind kAllRequestKinds[] = {RequestKind::pre_vote,       RequestKind::request_vote,
                                                   RequestKind::append_entries, RequestKind::install_snapshot,
                                                   RequestKind::timeout_now,    RequestKind::read_index};

/// Makes a request without empty or repeated fields, so that an altered field is noticed.
[[nodiscard]] MessageBody make_request(RequestKind kind, std::uint64_t number);
/// Makes an AppendEntries with one command.
[[nodiscard]] MessageBody make_append(std::uint64_t number, Bytes command);
/// Makes a chunk of a snapshot.
[[nodiscard]] MessageBody make_chunk(std::uint64_t number, Bytes data);
/// Returns the number of a request, or of the request that a reply answers.
[[nodiscard]] std::uint64_t number_of(const Message& message);
/// Makes the reply to a request. The number of the request determines its fields. If the request has a note or
/// term zero, the reply has its note and its founder.
[[nodiscard]] Message make_reply(const Message& request, std::uint32_t version = kOldestClusterVersion);

/// Returns all 256 values of a byte.
[[nodiscard]] std::string every_byte();
/// Returns bytes that do not compress. The same size gives the same bytes.
[[nodiscard]] std::string noise(std::size_t size);

}  // namespace libraft::testkit

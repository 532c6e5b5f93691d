#include "transport/tcp/connection.hpp"

#include "base/exception_text.hpp"
#include "platform/sockets.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <limits>
#include <utility>

namespace libraft::transport {
namespace {

constexpr std::size_t kSmallReadBytes = 4096;  // for a hello; the buffer grows when reads fill it
constexpr std::size_t kReadBytesMax = 256u << 10;
/// An idle connection holds no memory of earlier frames for longer.
constexpr std::chrono::seconds kPoolLifetime{5};

/// Sends small messages at once, and ends the connection if the other end confirms neither data nor probes for
/// `silence_max`. All of this is best effort, because systems differ.
void configure(Tcp::socket& socket, Duration silence_max) {
  std::error_code ignored;
  socket.set_option(Tcp::no_delay(true), ignored);
  socket.set_option(asio::socket_base::keep_alive(true), ignored);
  platform::keep_from_children(socket.native_handle());
  platform::limit_silence(socket.native_handle(), std::chrono::duration_cast<std::chrono::milliseconds>(silence_max));
}

}  // namespace

Connection::Connection(Shared& shared, Owner& owner, NodeId dialled, std::uint64_t number)
    : in_use_(shared.in_use),
      shared_(shared),
      owner_(owner),
      is_dialled_(dialled != NodeId{}),
      number_(number),
      peer_(dialled),
      deadline_(shared.executor),
      buffer_(kSmallReadBytes),
      reader_(shared.options.message_bytes_max) {
  if (shared.multiplexer != nullptr) reader_.accept_notices();
}

/// Everything that this connection does runs in here. An exception ends only the connection.
template <class Part>
void Connection::run(const Part& part) {
  if (is_closed_) return;
  try {
    part();
  } catch (...) {
    end({base::exception_text("an exception was thrown: "), true});
  }
}

void Callback::operator()(std::error_code error, std::size_t size) const {
  connection->run([&] { ((*connection).*step)(error, size); });
}

void Connection::end(const Problem& problem) {
  if (is_closed_) return;
  const auto self = shared_from_this();
  close();
  if (!(is_open_ ? queue_ : held_).empty()) shared_.sink.peer_changed(peer_, PeerEvent::dropped);
  shared_.guard([&] { owner_.on_end(*this, problem); });
}

void Connection::close() {
  is_closed_ = true;
  writing_.reset();
  deadline_.cancel();
  std::error_code ignored;
  if (stream_) stream_->socket().close(ignored);
  if (shared_.multiplexer != nullptr) shared_.guard([this] { shared_.multiplexer->on_close(*this); });
}

// Opening.

void Connection::start(Tcp::socket socket, bool is_watched) {
  run([&] {
    std::error_code ignored;
    remote_ = socket.remote_endpoint(ignored);
    configure(socket, shared_.options.silence_max);
    if (is_watched) shared_.pool.watch(socket.native_handle());
    stream_ = shared_.streams->make(std::move(socket), is_dialled_ ? Side::dials : Side::accepts);
    deadline_.expires_after(shared_.options.silence_max);
    deadline_.async_wait(then(&Connection::on_deadline));
    stream_->handshake(then(&Connection::on_handshake));
  });
}

void Connection::on_deadline(std::error_code error, std::size_t) {
  if (!error && !is_open_) end(refusal_.value_or(Problem{"it does not answer"}));
}

void Connection::on_handshake(std::error_code error, std::size_t) {
  if (error) return end(stream_->explain(error));
  if (is_dialled_) {
    const std::string objection = stream_->objection_to(peer_);
    if (!objection.empty()) return end({objection, true});
    say_hello();
  }
  read();
}

void Connection::say_hello() {
  const Identity& self = shared_.self;
  const Bytes frame =
      frame_of({{self.cluster, self.group, self.node, peer_, self.incarnation, {}}, shared_.options.greeting});
  queued_bytes_ += frame.size();
  queue_.push_back(frame);
  flush();
}

void Connection::on_hello(const Hello& hello) {
  if (!is_dialled_) {
    const std::string objection = stream_->objection_to(hello.route.from);
    if (!objection.empty()) return end({objection, true});
    peer_ = hello.route.from;
    say_hello();
  }
  if (std::string refusal = refusal_of(hello.route); !refusal.empty()) {
    // The hello of this node tells the other one what is wrong, so it goes out first.
    refusal_ = Problem{std::move(refusal), true, true};
    if (queue_.empty()) end(*refusal_);
    return;
  }
  incarnation_ = hello.route.from_incarnation;
  is_open_ = true;
  deadline_.cancel();
  queue_.insert(queue_.end(), held_.begin(), held_.end());
  held_.clear();
  flush();
  owner_.on_open(*this);
  if (is_closed_) return;
  if (shared_.multiplexer != nullptr) shared_.multiplexer->on_open(*this);
  if (shared_.options.on_greeting) shared_.options.on_greeting(peer_, hello.greeting);
}

/// Says why the nodes do not belong together. Empty if they do.
std::string Connection::refusal_of(const Routing& hello) const {
  const Identity& self = shared_.self;
  if (hello.cluster != self.cluster) {
    return fmt::format("it belongs to cluster {:016x}, and this node to cluster {:016x}", hello.cluster.value,
                       self.cluster.value);
  }
  if (hello.group != self.group) {
    const char* const advice = "Use the same kind of transport on all nodes";
    if (hello.group == kAllGroups) return fmt::format("it uses shared_tcp, and this node tcp_transport. {}", advice);
    if (self.group == kAllGroups) return fmt::format("it uses tcp_transport, and this node shared_tcp. {}", advice);
    return fmt::format("it belongs to group {}, and this node to group {}", hello.group.value, self.group.value);
  }
  if (hello.from != peer_) {
    return fmt::format("node {} has this address. Correct the address of node {}", hello.from.value, peer_.value);
  }
  if (hello.from == NodeId{}) return "it has no id";
  if (hello.from == self.node) return "it has the same id as this node. Give each node an id of its own";
  if (hello.to != self.node) {
    return fmt::format("it looks for node {}, and this is node {}. Correct the address of node {} there",
                       hello.to.value, self.node.value, hello.to.value);
  }
  return {};
}

// Receiving.

void Connection::read() {
  stream_->read_some(asio::buffer(buffer_), then(&Connection::on_read));
}

void Connection::on_read(std::error_code error, std::size_t size) {
  if (error) {
    const Problem problem = stream_->explain(error);
    if (is_open_ || problem.is_refusal) return end(problem);
    return end({"it closed the connection before it said hello. Its log may say why"});
  }
  if (std::string objection = stream_->new_objection(); !objection.empty()) return end({std::move(objection), true});
  has_read_ = true;
  std::string_view input(buffer_.data(), size);
  while (!is_closed_ && !refusal_) {
    FrameReader::Item item = reader_.next(input);
    if (auto* message = std::get_if<Message>(&item)) {
      on_message(std::move(*message));
    } else if (const auto* hello = std::get_if<Hello>(&item)) {
      on_hello(*hello);
    } else if (const auto* notices = std::get_if<Notices>(&item)) {
      deliver();  // keeps the order
      shared_.multiplexer->on_notices(*this, *notices);
    } else {
      break;
    }
  }
  if (is_closed_) return;
  deliver();
  if (!reader_.problem().empty()) return end({reader_.problem(), true});
  if (refusal_) return;
  if (is_open_ && size == buffer_.size()) buffer_.resize(std::min(4 * size, kReadBytesMax));
  if (reader_.has_pool() && !std::exchange(is_pool_timed_, true)) {
    deadline_.expires_after(kPoolLifetime);
    deadline_.async_wait(then(&Connection::on_pool_expired));
  }
  read();
}

void Connection::on_pool_expired(std::error_code, std::size_t) {
  is_pool_timed_ = false;
  reader_.release_pool();
}

void Connection::on_message(Message message) {
  const Identity& self = shared_.self;
  Routing& route = message.route;
  const bool is_known_group = route.group == self.group || shared_.multiplexer != nullptr;
  if (route.from != peer_ || route.to != self.node || route.cluster != self.cluster || !is_known_group) {
    return end({fmt::format("it sent a message from node {} to node {} in group {} of cluster {:016x}",
                            route.from.value, route.to.value, route.group.value, route.cluster.value),
                true});
  }
  route.exchange = number_;
  messages_.push_back(std::move(message));
}

void Connection::deliver() {
  if (!messages_.empty()) shared_.sink.receive(messages_);
  messages_.clear();
}

// Sending.

bool Connection::send(std::span<const Bytes> frame) {
  std::size_t bytes = 0;
  for (const Bytes& piece : frame) bytes += piece.size();
  if (queued_bytes_ > 0 && queued_bytes_ + bytes > shared_.options.queue_bytes_max) {
    if (!std::exchange(is_full_, true)) shared_.sink.peer_changed(peer_, PeerEvent::saturated);
    return false;
  }
  std::deque<Bytes>& queue = is_open_ ? queue_ : held_;
  queue.insert(queue.end(), frame.begin(), frame.end());
  queued_bytes_ += bytes;
  return true;
}

/// The socket usually takes all at once. Then nothing is left for which a thread would have to wake.
void Connection::flush() {
  run([this] {
    if (writing_ || queue_.empty()) return;
    on_written({}, stream_->write_now(next_pieces()));
  });
}

/// Removes what was written from the queue, and writes what comes next.
void Connection::on_written(std::error_code error, std::size_t size) {
  if (error) return end(stream_->explain(error));
  queued_bytes_ -= size;
  while (size > 0 && size >= queue_.front().size()) {
    size -= queue_.front().size();
    queue_.pop_front();
  }
  if (size > 0) queue_.front() = queue_.front().slice(size, queue_.front().size());
  if (is_full_ && queued_bytes_ <= shared_.options.queue_bytes_max / 2) {
    is_full_ = false;
    shared_.sink.peer_changed(peer_, PeerEvent::writable);
  }
  if (shared_.multiplexer != nullptr) shared_.multiplexer->on_writing(*this);
  if (queue_.empty()) {
    writing_.reset();
    if (refusal_) end(*refusal_);
    return;
  }
  if (!writing_) writing_.emplace(shared_.pool);
  stream_->write_some(next_pieces(), then(&Connection::on_written));
}

std::span<const asio::const_buffer> Connection::next_pieces() {
  const std::size_t count = std::min(queue_.size(), pieces_.size());
  for (std::size_t i = 0; i < count; ++i) pieces_[i] = asio::buffer(queue_[i].view());
  return {pieces_.data(), count};
}

}  // namespace libraft::transport

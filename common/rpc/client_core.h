// ClientCore: the implementation of RpcClient. It has the connection, and the calls that wait for it or for an answer.
//
// Loop thread only. Shared by the RpcClient and the coroutines of its calls, because either can be destroyed first.
#pragma once

#include <coroutine>
#include <deque>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/random.h"
#include "common/rpc/deadline_queue.h"
#include "common/rpc/frame_reader.h"
#include "common/rpc/frame_thread.h"
#include "common/rpc/frame_writer.h"
#include "common/rpc/rpc.h"
#include "common/rpc/rpc_metrics.h"
#include "common/runtime/sync.h"

namespace cairn {

struct ClientConnection;

// One call, from call() to its result. It is part of the coroutine frame of call(), which awaits it. If the frame is
// destroyed, the call is withdrawn.
struct PendingCall {
  PendingCall(std::shared_ptr<ClientCore> core, MethodId method, RpcMessage request, RpcClient::CallOptions options);
  ~PendingCall();
  PendingCall(const PendingCall&) = delete;
  PendingCall& operator=(const PendingCall&) = delete;

  bool await_ready() const noexcept { return result.has_value(); }
  void await_suspend(std::coroutine_handle<> handle) noexcept { waiter = handle; }
  void await_resume() const noexcept {}

  TimePoint last_deadline() const { return options.overtime ? options.deadline + kOvertimeMax : options.deadline; }

  enum class State : uint8_t {
    kNew,
    kWaiting,    // for a connection or memory
    kSent,       // passed to the writer
    kDone,
  };

  std::shared_ptr<ClientCore> core;
  MethodId method;
  RpcMessage request;
  RpcClient::CallOptions options;
  State state = State::kNew;
  bool to_resume = false;   // done, and in ClientCore::finished_
  uint64_t id = 0;          // unique in this client
  uint64_t bytes = 0;       // size of the request, which counts as in flight
  uint64_t written_at = 0;  // the request is sent when the writer's written_bytes() reaches this
  TimePoint started;
  Causes::Id cause = 0;  // of the caller; when it is done, the call's own event
  std::optional<ServerWaits> server_waits;
  ClientConnection* connection = nullptr;   // that it was sent over
  std::list<PendingCall*>::iterator place;  // in ClientCore::waiting_
  std::optional<Result<RpcMessage>> result;
  std::coroutine_handle<> waiter;
};

// Shared by the tasks that read from and write to the connection, and by ClientCore while it is current or retired.
struct ClientConnection {
  ClientConnection(World& world, std::unique_ptr<Stream> stream_in)
      : stream(std::move(stream_in)),
        in(world, *stream),
        out(world.executor(), *stream),
        writer_ended(world.executor()) {}
  Task<Result<Frame>> receive() { return thread ? thread->receive_frame() : in.receive_frame(); }
  uint64_t received_bytes() const { return thread ? thread->received_bytes() : in.received_bytes(); }

  std::unique_ptr<Stream> stream;
  FrameReader in;
  FrameWriter out;
  std::unique_ptr<FrameThread> thread;  // if not null, it replaces `in`
  Condition writer_ended;
  bool writing = true;
  bool lost = false;
  bool retired = false;
  size_t calls = 0;  // sent over this connection, without a result
  // Requests whose calls ended before they were written. Their memory is still in use.
  struct Unwritten {
    uint64_t written_at;
    uint64_t bytes;
  };
  std::vector<Unwritten> unwritten;
};

class ClientCore : public std::enable_shared_from_this<ClientCore> {
 public:
  ClientCore(World& world, Address address, RpcClientOptions options);
  ~ClientCore();

  void submit(PendingCall& call);
  void withdraw(PendingCall& call);
  void post(MethodId method, RpcMessage request);

  // Begins to look up the server's name, so that it is known before the name servers fail.
  void look_up_early();
  // Connects now, unless the last attempt has just failed.
  void connect();
  // Cores for the same server that are not connected yet; none after stop().
  std::vector<std::shared_ptr<ClientCore>> make_lanes() const;
  // The first part of stop(): all calls fail.
  void cancel_calls();
  Task<void> stop();
  void drop(const std::string& why);
  // For the destructor of RpcClient if stop() was not called: all calls end immediately.
  void abandon();

  const Address& address() const { return address_; }
  bool connected() const { return ready_; }
  Duration round_trip() const { return round_trip_; }  // Duration::max(): unknown
  uint64_t retransmissions() const { return connection_ ? connection_->stream->retransmissions() : 0; }
  TimePoint looked_up_at() const { return looked_up_at_; }
  const Hello* server_hello() const { return server_hello_ ? &*server_hello_ : nullptr; }
  void set_cluster(ClusterId cluster) { options_.hello.cluster = cluster; }
  void on_disconnect(std::function<void()> callback) { disconnected_ = std::move(callback); }

 private:
  using Connection = ClientConnection;
  using ConnectionPtr = std::shared_ptr<Connection>;

  // ---- connecting (client_connect.cc)
  void dial();
  Task<void> run_connection();
  // Waits until the server's addresses are known. The deadlines of the calls do not run meanwhile.
  Task<Result<void>> wait_for_name();
  Task<Result<void>> greet(ConnectionPtr connection, TimePoint deadline);
  Task<Result<Hello>> receive_hello(ConnectionPtr connection);
  // Sends a ping that fills whole packets, and waits for its answer.
  Task<Result<void>> pass_full_packets(ConnectionPtr connection);
  // `overloaded`: the server runs, but has had no time for the handshake.
  void dial_failed(Error error, bool overloaded = false);
  Task<void> write(ConnectionPtr connection);
  // Pings the server, to detect that it has stopped or is cut off long before slow calls reach their deadlines. Some
  // pings fill whole packets: if the MTU is wrong on the path, only small packets arrive.
  Task<void> keep_alive(ConnectionPtr connection);
  // The first reason counts; later calls for the same connection have no effect.
  void lose(Connection& connection, const Error& why);
  // The connection's authorization has ended (Stream::on_revoked). New calls use another connection, and
  // present ones have kRetiredFor to finish.
  void retire(Connection& connection, const Error& why);
  Task<void> end_retired(ConnectionPtr connection, Error why);
  // Closes the connection after writing what is queued.
  static void end_gently(Connection& connection, const Error& why);

  // ---- receiving (client_connect.cc)
  Task<Error> receive(ConnectionPtr connection);
  // Adds the server's name if it may explain the error.
  Error named(Error error) const;

  // ---- calls (client_core.cc)
  PendingCall* find(uint64_t id) const;
  void send(PendingCall& call, TimePoint now);
  bool has_room_for(const PendingCall& call) const;
  // Sends waiting calls as far as memory allows.
  void pump();
  void fail_waiting(const Error& why);
  void name_server(std::string_view program);
  // Makes the call an event of Causes.
  void note_wait(PendingCall& call, TimePoint now);
  // Takes the server's waits from the answer to a call that has ended.
  void note_late_answer(Frame& answer);
  // Stores the result. The waiting coroutine is resumed later, from the event loop.
  void finish(PendingCall& call, Result<RpcMessage> result);
  void leave(PendingCall& call);
  void release_written(Connection& connection);
  void resume_finished();
  void watch_deadline(const PendingCall& call);
  void look_at(const PendingCall& call, TimePoint when);
  void check_time(PendingCall& call, TimePoint now);
  void arm_timer();
  void timer_fired();
  Error late(const PendingCall& call) const;

  World& world_;
  Address address_;
  Causes::Name name_;                                     // of the server
  std::deque<std::pair<uint64_t, Causes::Id>> given_up_;  // the last calls that got no answer, and their events
  RpcClientOptions options_;
  RpcClientMetrics metrics_;
  std::unique_ptr<Random> random_;  // for trace ids: the world's generator may need a system call per number

  std::vector<PendingCall*> slots_;  // indexed by the low half of the id
  std::vector<uint32_t> free_slots_;
  uint32_t next_serial_ = 1;         // the high half of the next id
  std::list<PendingCall*> waiting_;  // in FIFO order
  struct Post {
    MethodId method;
    RpcMessage request;
  };
  std::vector<Post> posts_;  // waiting for a connection
  uint64_t in_flight_bytes_ = 0;
  DeadlineQueue deadlines_;
  Clock::TimerId timer_ = 0;
  TimePoint timer_at_ = kNever;
  std::vector<PendingCall*> finished_;  // to resume, from next_resume_ on; null: withdrawn
  size_t next_resume_ = 0;
  bool resume_posted_ = false;

  ConnectionPtr connection_;  // also during the exchange of hellos
  std::vector<ConnectionPtr> retired_;
  bool dialing_ = false;
  bool has_dialed_ = false;
  TimePoint looked_up_at_{};  // see RpcClient
  bool ready_ = false;
  // The last connection fell silent, so the next one must pass a test with full packets before it is used.
  bool doubted_ = false;
  // The test failed. Calls fail immediately until a connection passes it.
  bool loses_full_packets_ = false;
  bool stopping_ = false;
  std::optional<Hello> server_hello_;
  TimePoint no_dial_before_{};
  Duration round_trip_ = Duration::max();
  TimePoint used_at_{};  // the last call, except for pings
  Duration pause_ = Duration::zero();
  std::optional<Error> last_dial_error_;
  std::function<void()> disconnected_;
  std::optional<TaskGroup> tasks_;
};

}  // namespace cairn

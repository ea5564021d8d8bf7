// RPC between Cairn's programs: requests and answers in frames (frame.h) over a Stream. Messages are opaque bytes here;
// common/proto/codec.h creates them with Cap'n Proto. The payload next to a message is raw file data, received directly
// into one page-aligned Buffer.
//
// Every call ends by its deadline, with an answer, the server's error, kTimeout or kUnavailable. After the last two it
// is unknown whether the server has executed the request. If executing it twice does harm, a retry must contain the
// same ids, so that the server recognizes it. The time of a process's first lookup of a host name is added to the
// deadline, up to 30 s: a slow name server is not a slow server. Loop thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "common/base/buffer.h"
#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/proto/callers.h"
#include "common/runtime/peer_identity.h"
#include "common/runtime/task.h"
#include "common/runtime/task_group.h"
#include "common/runtime/world.h"

namespace cairn {

using MethodId = uint16_t;
// Every RpcServer answers this method, by returning the payload.
inline constexpr MethodId kPingMethod = 0xFFFF;
// For RpcServer::handle(): all methods without a handler of their own, including those of later versions. Without it
// they are answered with kNotSupported.
inline constexpr MethodId kOtherMethods = 0;

// The first message of both sides on a connection. A server refuses clients with another cluster (kWrongCluster) or
// without a common protocol version (kProtocol). The error contains the values of both sides.
struct Hello {
  ClusterId cluster;  // 0: unknown; servers accept it
  uint16_t protocol_min = 1;
  uint16_t protocol_max = 1;
  std::string program;  // name and version; the last word decides whether it is too old
  bool bulk = false;    // the connection is a lane (CallOptions::lane); servers that have lanes repeat it
  bool waits = false;   // answers contain the server's time and waits. Clients set it, and servers that can repeat it
};

struct RpcMessage {
  std::string message;  // encoded by common/proto/codec.h
  Payload payload;
  // Answers only: the block_checksums() of the payload as it was received, if an I/O thread has computed them.
  std::vector<uint32_t> checksums = {};
};

// A request, as its handler receives it.
struct RpcRequest {
  MethodId method = 0;
  uint64_t trace_id = 0;  // the same for everything that the request causes
  TimePoint deadline;     // by the server's clock: arrival plus the time that the client had left
  std::string message;
  Buffer payload;
  std::shared_ptr<class RpcConnection> connection;  // shared: requests may outlive their connection
  std::vector<uint32_t> checksums = {};             // as in RpcMessage
};

// The server's end of a connection, as handlers see it. They may store state for a connection by its id().
class RpcConnection {
 public:
  virtual ~RpcConnection() = default;
  virtual uint64_t id() const = 0;
  virtual std::string peer() const = 0;
  virtual const Hello& hello() const = 0;
  virtual bool open() const = 0;
  // The name in the client's certificate; empty if it has none.
  virtual std::string certificate_name() const { return {}; }
  virtual PeerRole role() const { return PeerRole::kClient; }
  // Of the client; none without TLS, or if the connection has ended.
  virtual std::optional<CertificateTerm> certificate() const { return std::nullopt; }
};

using RpcHandler = std::function<Task<Result<RpcMessage>>(RpcRequest)>;

struct RpcServerOptions {
  Hello hello;
  uint64_t memory_per_connection_bytes = 64ull << 20;  // for requests without an answer; at this limit no more are read
  uint32_t requests_per_connection_max = 1024;         // likewise
  uint32_t connections_max = 4096;                     // further ones are refused (kOverload)
  Duration hello_timeout = std::chrono::seconds(5);
  // If set, it calls the handlers of the requests that are audited (see RpcServer::handle()). `name` is the method's.
  std::function<Task<Result<RpcMessage>>(std::string name, RpcHandler handler, RpcRequest request)> run_audited = {};
};

class RpcServer {
 public:
  RpcServer(World& world, RpcServerOptions options);
  ~RpcServer();
  // Call before listen(). `callers`: clients whose certificate has another role get kUnauthorized. `describe` returns
  // the text of a request for the log, which records who sent it and its result (audit.*).
  using DescribeRequest = std::string (*)(std::string_view message);
  void handle(MethodId method, std::string name, RpcHandler handler, Callers callers = Callers::kAnybody,
              DescribeRequest describe = nullptr);
  // For later connections. A new chunkserver learns only after its start which cluster it belongs to.
  void set_cluster(ClusterId cluster);
  // Can be called for several addresses. Returns the address with the actual port.
  Result<Address> listen(const Address& address);
  // The connections that are open. The pointers are valid until the caller suspends.
  std::vector<const RpcConnection*> connections() const;
  // Stops accepting, closes all connections, and waits for the handlers.
  Task<void> stop();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

struct RpcClientOptions {
  Hello hello;
  Duration connect_timeout = std::chrono::seconds(2);
  uint64_t memory_in_flight_bytes = 64ull << 20;                 // for requests without an answer; further calls wait
  Duration reconnect_pause_min = std::chrono::milliseconds(20);  // doubles up to the maximum while connecting fails
  Duration reconnect_pause_max = std::chrono::milliseconds(500);
  // While calls wait for an answer, the client pings the server at this interval. If nothing arrives for three
  // intervals, the connection is lost, and its calls fail with kUnavailable. 0: no pings.
  Duration keep_alive = std::chrono::milliseconds(500);
  uint32_t lanes = 4;  // see CallOptions::lane
};

// Lets a call continue past its deadline, for up to kOvertimeMax. The request carries the longest time.
class Overtime {
 public:
  virtual ~Overtime() = default;
  // Called several times per second, once half of the call's time has passed. From the deadline on, false ends the
  // call.
  virtual bool is_granted() = 0;
};
inline constexpr Duration kOvertimeMax = std::chrono::seconds(60);

// Calls one server. It connects for the first call, and again after a failure. When a connection breaks, its calls fail
// immediately with kUnavailable. When connecting fails, calls fail immediately until the pause is over, so that clients
// do not flood a server that is down.
class RpcClient {
 public:
  RpcClient(World& world, Address address, RpcClientOptions options);
  ~RpcClient();
  RpcClient(const RpcClient&) = delete;
  RpcClient& operator=(const RpcClient&) = delete;

  struct CallOptions {
    TimePoint deadline;
    uint64_t trace_id = 0;
    // The maximum size of the answer's payload, if known, so that the server reserves memory.
    uint32_t answer_bytes_hint = 0;
    // For calls with much data. They use one of several further connections, chosen by this number, which I/O threads
    // serve on both sides. A lane connects when it is first used, and closes after a minute without calls. If the
    // server refuses it, the calls use the main connection.
    std::optional<uint64_t> lane = std::nullopt;
    // False: do not wait while the lane connects, although this call may then overtake others in it.
    bool in_order = true;
    // False: the server keeps this request until it has news, and its wait causes no pings (see keep_alive).
    bool pings = true;
    Overtime* overtime = nullptr;  // must outlive the call
  };
  Task<Result<RpcMessage>> call(MethodId method, RpcMessage request, CallOptions options);
  // Connects all lanes now, because many calls will follow.
  void open_lanes();
  // Sends a request that has no answer. It is dropped if the connection fails, or if more than memory_in_flight_bytes
  // are queued. While the client is connecting, up to kPostsWaiting requests are queued.
  static constexpr size_t kPostsWaiting = 64;
  void post(MethodId method, RpcMessage request);

  const Address& address() const;
  bool connected() const;
  // The time of the quickest exchange of hellos; zero before the first one.
  Duration round_trip() const;
  // The number of packets that this side has sent again on the main connection; 0 if there is none.
  uint64_t retransmissions() const;
  // When calls stopped waiting for the first lookup of the server's name. kNever while they wait; zero if none had to.
  TimePoint looked_up_at() const;
  // For later connections.
  void set_cluster(ClusterId cluster);
  // Called when the connection is lost, also if the server has closed it.
  void on_disconnect(std::function<void()> callback);
  // Closes all connections. Their calls fail immediately with kUnavailable, and the next call connects again.
  void drop(const std::string& why);
  // Null before the first connection.
  const Hello* server_hello() const;
  // All calls, also later ones, fail immediately with kCancelled. If the client is connecting, this waits for up to
  // connect_timeout.
  Task<void> stop();

 private:
  const std::vector<std::shared_ptr<class ClientCore>>& lanes();

  std::shared_ptr<ClientCore> core_;                // shared with the calls in progress
  std::vector<std::shared_ptr<ClientCore>> lanes_;  // empty until one is used
};

}  // namespace cairn

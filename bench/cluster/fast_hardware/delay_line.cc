// A delay line for kernels without netem, which also counts round trips. It creates a TUN device, and returns each
// packet that is routed there to the kernel after a delay. delay_line.py builds it and sets up the routes.
//
//   delay_line DEVICE
//
// Each line of input is a new one-way delay in microseconds. The answer is a line with the number of hops so far: the
// length of the longest sequence of packets with data, in which each was sent after the previous one had arrived. Two
// hops are a round trip. Wait for the answer before sending the next line. The program ends with its input.

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <fcntl.h>
#include <iostream>
#include <linux/if_tun.h>
#include <net/if.h>
#include <netinet/ip.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <span>
#include <string>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <unistd.h>
#include <vector>

namespace {

using Clock = std::chrono::steady_clock;

constexpr size_t kOffloadHeaderBytes = 10;                        // struct virtio_net_hdr, before each packet
constexpr size_t kPacketBytesMax = kOffloadHeaderBytes + 65'535;  // the limit of IPv4
constexpr int kBatchPacketsMax = 16;                              // a burst must not hold up packets that are due

[[noreturn]] void fail(const char* step) {
  std::perror(step);
  std::exit(1);
}

// With offloading, the kernel neither splits packets nor computes checksums, which saves most of the line's cost.
int create_device(const std::string& name) {
  const int device = ::open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  if (device < 0) fail("opening /dev/net/tun");
  ifreq request{};
  name.copy(request.ifr_name, IFNAMSIZ - 1);
  request.ifr_flags = IFF_TUN | IFF_NO_PI | IFF_VNET_HDR;
  if (::ioctl(device, TUNSETIFF, &request) != 0) fail("creating the TUN device");
  if (::ioctl(device, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4) != 0) fail("enabling offloading");
  return device;
}

// False for TCP's handshakes and bare acknowledgements, and for other protocols.
bool has_tcp_data(std::span<const char> packet) {
  iphdr ip{};
  tcphdr tcp{};
  if (packet.size() < kOffloadHeaderBytes + sizeof ip) return false;
  std::memcpy(&ip, &packet[kOffloadHeaderBytes], sizeof ip);
  const size_t tcp_offset = kOffloadHeaderBytes + size_t{ip.ihl} * 4;
  if (ip.version != 4 || ip.protocol != IPPROTO_TCP || packet.size() < tcp_offset + sizeof tcp) return false;
  std::memcpy(&tcp, &packet[tcp_offset], sizeof tcp);
  return packet.size() > tcp_offset + size_t{tcp.doff} * 4;
}

// DelayLine holds the packets in transit, in FIFO order. TCP's windows bound their number.
class DelayLine {
 public:
  explicit DelayLine(int device) : device_(device) {}

  void set_delay(Clock::duration delay) { delay_ = delay; }
  uint64_t hops() const { return hops_; }

  void receive() {
    for (int i = 0; i < kBatchPacketsMax; ++i) {
      const ssize_t size = ::read(device_, buffer_.data(), buffer_.size());
      if (size <= 0) return;
      std::vector<char> bytes(buffer_.data(), buffer_.data() + size);
      const uint64_t hops = has_tcp_data(bytes) ? hops_ + 1 : 0;
      packets_.push_back({.due = Clock::now() + delay_, .hops = hops, .bytes = std::move(bytes)});
    }
  }

  void deliver() {
    while (!packets_.empty() && packets_.front().due <= Clock::now()) {
      const Packet& packet = packets_.front();
      hops_ = std::max(hops_, packet.hops);
      if (::write(device_, packet.bytes.data(), packet.bytes.size()) < 0) fail("delivering a packet");
      packets_.pop_front();
    }
  }

  // The time until the next packet is due.
  timespec idle_time() const {
    if (packets_.empty()) return {.tv_sec = 1, .tv_nsec = 0};
    const std::chrono::nanoseconds left = std::max(packets_.front().due - Clock::now(), Clock::duration::zero());
    return {.tv_sec = left.count() / std::nano::den, .tv_nsec = left.count() % std::nano::den};
  }

 private:
  struct Packet {
    Clock::time_point due;
    uint64_t hops;  // of the longest sequence that ends with this packet; 0 if it has no data
    std::vector<char> bytes;
  };

  int device_;
  Clock::duration delay_{};
  uint64_t hops_ = 0;
  std::deque<Packet> packets_;
  std::array<char, kPacketBytesMax> buffer_{};
};

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "usage: delay_line DEVICE\n";
    return 2;
  }
  ::prctl(PR_SET_TIMERSLACK, 1);  // the default of 50 us would add a tenth to a round trip of 1 ms
  const int device = create_device(argv[1]);
  DelayLine line(device);
  while (true) {
    std::array<pollfd, 2> inputs{{{STDIN_FILENO, POLLIN, 0}, {device, POLLIN, 0}}};
    const timespec timeout = line.idle_time();
    if (::ppoll(inputs.data(), inputs.size(), &timeout, nullptr) < 0) fail("waiting for packets");
    if (inputs[0].revents != 0) {
      std::string delay_us;
      if (!std::getline(std::cin, delay_us)) return 0;
      line.set_delay(std::chrono::microseconds(std::stol(delay_us)));
      std::cout << line.hops() << '\n' << std::flush;
    }
    line.receive();
    line.deliver();
  }
}

"""Sends all TCP packets of the current network namespace through delay_line.cc, including those between servers."""

import pathlib
import subprocess

from filesystem.measuring import command

DEVICE = "delay"
ADDRESSES = ("127.0.0.1", "10.99.0.1")  # of Cairn's servers, and of those in peers/up-moosefs.sh
ROUTING_TABLE = "100"
SOCKET_BUFFERS = f"4096 {64 << 20} {64 << 20}"
SETTINGS = {
    # Accept packets with a local address from the device.
    f"conf/{DEVICE}/route_localnet": "1",
    f"conf/{DEVICE}/accept_local": "1",
    f"conf/{DEVICE}/rp_filter": "0",
    "conf/all/rp_filter": "0",
    # The filesystem's windows must limit a stream, not TCP's.
    "tcp_congestion_control": "reno",
    "tcp_slow_start_after_idle": "0",
    "tcp_rmem": SOCKET_BUFFERS,
    "tcp_wmem": SOCKET_BUFFERS,
}


def build(program: str) -> None:
    command(["c++", "-std=c++20", "-O2", "-o", program, str(pathlib.Path(__file__).with_suffix(".cc"))])


def route_through_device() -> None:
    def ip(words: str) -> None:
        command(["ip", *words.split()])

    ip(f"link set {DEVICE} mtu 65000 txqueuelen 10000 up")
    for name, value in SETTINGS.items():
        pathlib.Path("/proc/sys/net/ipv4", name).write_text(value)
    for address in ADDRESSES:
        ip(f"address replace {address}/32 dev lo")
        ip(f"route add {address} dev {DEVICE} src {address} table {ROUTING_TABLE} initcwnd 1000 initrwnd 1000")
    # Outgoing packets ("iif lo") must meet our rule before the one for local delivery, which has priority 0.
    ip(f"rule add priority 1 iif lo ipproto tcp lookup {ROUTING_TABLE}")
    ip("rule add priority 2 lookup local")
    ip("rule delete priority 0")


class DelayLine:
    """Starts without a delay. Create it only in a sandbox: its routes and its process stay until the namespaces end."""

    def __init__(self, program: str) -> None:
        self.process = subprocess.Popen([program, DEVICE], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.set_round_trip(0)  # the device exists after the first answer
        route_through_device()

    def set_round_trip(self, round_trip_ms: float) -> float:
        """Returns the number of consecutive round trips since the start."""
        assert self.process.stdin and self.process.stdout
        print(round(round_trip_ms * 1000 / 2), file=self.process.stdin, flush=True)
        hops = self.process.stdout.readline()
        if not hops:
            raise RuntimeError("the delay line has ended")
        return int(hops) / 2

"""A gRPC client for cairn-csi. Requests are keyword arguments with the fields of fs/csi/csi.proto."""

import functools
import os
import subprocess
import sys

SYSTEM_PYTHON = "/usr/bin/python3"  # has Debian's gRPC
if sys.executable != SYSTEM_PYTHON:
    os.execv(SYSTEM_PYTHON, [SYSTEM_PYTHON, *sys.argv])
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"

import grpc  # noqa: E402
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory  # noqa: E402

SCHEMAS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "fs", "csi")
ONE_NODE, ONE_POD = "SINGLE_NODE_MULTI_WRITER", "SINGLE_NODE_SINGLE_WRITER"
ALL_NODES, READERS = "MULTI_NODE_MULTI_WRITER", "MULTI_NODE_READER_ONLY"


@functools.cache
def methods():
    """{name: (path, class of the request, class of the response)}"""
    compiled = subprocess.check_output(["protoc", f"-I{SCHEMAS}", "--include_imports", "--descriptor_set_out=/dev/stdout",
                                        "csi.proto", "registration.proto"])
    pool = descriptor_pool.DescriptorPool()
    factory = message_factory.MessageFactory(pool)
    found = {}
    for file in descriptor_pb2.FileDescriptorSet.FromString(compiled).file:
        pool.Add(file)
        for service in pool.FindFileByName(file.name).services_by_name.values():
            for method in service.methods:
                found[method.name] = (f"/{service.full_name}/{method.name}", factory.GetPrototype(method.input_type),
                                      factory.GetPrototype(method.output_type))
    return found


def capability(mode=ALL_NODES, **mount):
    return {"mount": mount, "access_mode": {"mode": mode}}


class Refused(Exception):
    """`code` is a name such as NOT_FOUND."""

    def __init__(self, method, error):
        super().__init__(f"{method}: {error.code().name}: {error.details()}")
        self.code, self.details = error.code().name, error.details()


class Client:
    """Has a function for each method, such as client.DeleteVolume(id="default/a")."""

    def __init__(self, socket, timeout=180):
        self.socket, self.timeout = socket, timeout

    def __getattr__(self, name):
        if name not in methods():
            raise AttributeError(name)
        path, request, response = methods()[name]
        return lambda **fields: response.FromString(self.call(path, request(**fields).SerializeToString()))

    def call(self, path, message):
        """Each call has its own connection, because tests restart the server."""
        with grpc.insecure_channel(f"unix:{self.socket}", [("grpc.use_local_subchannel_pool", 1)]) as channel:
            try:
                return channel.unary_unary(path)(message, timeout=self.timeout)
            except grpc.RpcError as error:
                raise Refused(path, error) from None

    def create(self, name, size=0, mode=ALL_NODES, snapshot=None, volume=None, **parameters):
        """Returns the message Volume."""
        source = {"snapshot": {"id": snapshot}} if snapshot else {"volume": {"id": volume}} if volume else None
        return self.CreateVolume(name=name, capacity_range={"required_bytes": size}, parameters=parameters,
                                 volume_capabilities=[capability(mode)], volume_content_source=source).volume

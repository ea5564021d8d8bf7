"""Calls of the C library whose arguments nothing checks or converts."""

import ctypes

PAGE = 4096
LIBC = ctypes.CDLL(None, use_errno=True)
SIZES = ("read", "write", "pread", "pwrite", "copy_file_range", "fgetxattr", "flistxattr")  # these return more than an int


def in_c(name, *args):
    """Makes the call like a C program: with arguments that Python would reject, and without repeating it after a
    signal. -1: see errno."""
    ctypes.set_errno(0)
    call = getattr(LIBC, name)
    call.restype = ctypes.c_ssize_t if name in SIZES else ctypes.c_int
    return call(*[ctypes.c_long(arg) if isinstance(arg, int) else arg for arg in args])

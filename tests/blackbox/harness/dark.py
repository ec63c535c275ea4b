"""Lines that drop every packet, on loopback and without root: a socket filter discards what
comes for one socket, so the sender gets neither an acknowledgement nor a reset."""

import ctypes
import socket
import struct

SO_ATTACH_FILTER = 26
SO_DETACH_FILTER = 27
DROP = ctypes.create_string_buffer(struct.pack("HBBI", 0x06, 0, 0, 0))  # BPF: return 0


def darken(connection):
    program = struct.pack("HP", 1, ctypes.addressof(DROP))
    connection.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, program)


def light(connection):
    connection.setsockopt(socket.SOL_SOCKET, SO_DETACH_FILTER, 0)


def silent_port(host="127.0.0.1", port=0):
    """A socket that answers no SYN, as a machine that is off."""
    listener = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    darken(listener)
    listener.bind((host, port))
    listener.listen()
    return listener

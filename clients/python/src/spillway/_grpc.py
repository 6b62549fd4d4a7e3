"""One bidirectional gRPC call on its own HTTP/2 connection, without any I/O.

Only what a sidecar sends is understood, so there is no padding, no CONTINUATION and no compression.
A GOAWAY may overtake the sidecar's last events. docs/decisions/libraries.md says why the client
uses neither grpcio nor h2.

Sources: RFC 9113, and https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md
"""

import struct

import hpack

_DATA, _HEADERS, _RST_STREAM, _SETTINGS, _PING, _WINDOW_UPDATE = 0, 1, 3, 4, 6, 8
_END_STREAM, _ACK, _END_HEADERS = 1, 1, 4
_INITIAL_WINDOW_SIZE = 4
_CONNECTION, _STREAM = 0, 1

# The first field has the length in three bytes and the type in one. Flags and stream follow.
_FRAME_HEAD = struct.Struct(">IBI")
_MESSAGE_HEAD = struct.Struct(">xI")
_SETTING = struct.Struct(">HI")

_MAX_FRAME_BYTES = 16_384
_DEFAULT_WINDOW_BYTES = 65_535
_WINDOW_BYTES = 4 * 2**20


class Call:
    """Converts between messages and bytes. The caller has the socket and the lock."""

    def __init__(self, path: str) -> None:
        # The trailers are merged into the headers.
        self.headers: dict[str, str] = {}
        self.has_ended = False
        self._is_half_closed = False
        self._output = bytearray(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        self._unsent = memoryview(b"")
        self._input, self._body = bytearray(), bytearray()
        self._decoder = hpack.Decoder()
        # How much may be sent, on the connection and on the stream.
        self._windows = [_DEFAULT_WINDOW_BYTES, _DEFAULT_WINDOW_BYTES]
        self._initial_window_bytes = _DEFAULT_WINDOW_BYTES
        self._unconfirmed_bytes = 0
        headers = {
            ":method": "POST",
            ":scheme": "http",
            ":authority": "localhost",
            ":path": path,
            "content-type": "application/grpc",
            "te": "trailers",
        }
        self._frame(_SETTINGS, 0, _CONNECTION, _SETTING.pack(_INITIAL_WINDOW_SIZE, _WINDOW_BYTES))
        self._frame(_WINDOW_UPDATE, 0, _CONNECTION, _WINDOW_BYTES.to_bytes(4))
        self._frame(_HEADERS, _END_HEADERS, _STREAM, hpack.Encoder().encode(headers.items()))

    def can_send(self) -> bool:
        """Returns whether `send` or `half_close` may be called."""
        return not self._unsent and not self._is_half_closed

    def send(self, message: bytes) -> None:
        self._unsent = memoryview(_MESSAGE_HEAD.pack(len(message)) + message)

    def half_close(self) -> None:
        self._is_half_closed = True
        self._frame(_DATA, _END_STREAM, _STREAM, b"")

    def ping(self) -> None:
        self._frame(_PING, 0, _CONNECTION, bytes(8))

    def take_output(self) -> bytearray:
        """Returns the bytes for the socket, as far as flow control allows."""
        while (size_bytes := min(len(self._unsent), _MAX_FRAME_BYTES, *self._windows)) > 0:
            self._frame(_DATA, 0, _STREAM, self._unsent[:size_bytes])
            # An empty slice would retain the whole message.
            self._unsent = self._unsent[size_bytes:] or memoryview(b"")
            self._windows[_CONNECTION] -= size_bytes
            self._windows[_STREAM] -= size_bytes
        output, self._output = self._output, bytearray()
        return output

    def receive(self, data: bytes) -> list[bytes]:
        """Takes bytes from the socket, and returns the messages that they complete."""
        self._input += data
        while len(self._input) >= _FRAME_HEAD.size:
            first, flags, stream = _FRAME_HEAD.unpack_from(self._input)
            if len(self._input) < (end := _FRAME_HEAD.size + (first >> 8)):
                break
            self._on_frame(first & 0xFF, flags, stream, self._input[_FRAME_HEAD.size : end])
            del self._input[:end]
        messages = []
        while len(self._body) >= _MESSAGE_HEAD.size:
            end = _MESSAGE_HEAD.size + _MESSAGE_HEAD.unpack_from(self._body)[0]
            if len(self._body) < end:
                break
            messages.append(bytes(self._body[_MESSAGE_HEAD.size : end]))
            del self._body[:end]
        return messages

    def _on_frame(self, kind: int, flags: int, stream: int, payload: bytearray) -> None:
        if kind == _DATA:
            self._body += payload
            self._unconfirmed_bytes += len(payload)
            if self._unconfirmed_bytes >= _WINDOW_BYTES // 2:
                for each in (_CONNECTION, _STREAM):
                    self._frame(_WINDOW_UPDATE, 0, each, self._unconfirmed_bytes.to_bytes(4))
                self._unconfirmed_bytes = 0
        elif kind == _HEADERS:
            fields = self._decoder.decode(bytes(payload), raw=True)
            self.headers |= {name.decode(): value.decode() for name, value in fields}
        elif kind == _WINDOW_UPDATE:
            self._windows[stream] += int.from_bytes(payload)
        elif kind == _PING and not flags & _ACK:
            self._frame(_PING, _ACK, _CONNECTION, payload)
        elif kind == _SETTINGS and not flags & _ACK:
            settings = dict(_SETTING.iter_unpack(payload))
            initial_bytes = settings.get(_INITIAL_WINDOW_SIZE, self._initial_window_bytes)
            self._windows[_STREAM] += initial_bytes - self._initial_window_bytes
            self._initial_window_bytes = initial_bytes
            self._frame(_SETTINGS, _ACK, _CONNECTION, b"")
        if kind == _RST_STREAM or (kind in (_DATA, _HEADERS) and flags & _END_STREAM):
            self.has_ended = True

    def _frame(
        self, kind: int, flags: int, stream: int, payload: bytes | bytearray | memoryview
    ) -> None:
        self._output += _FRAME_HEAD.pack(len(payload) << 8 | kind, flags, stream)
        self._output += payload

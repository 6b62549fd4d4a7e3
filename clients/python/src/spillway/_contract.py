"""Serializes requests and results."""

import json
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any

from google.protobuf import descriptor_pb2
from google.protobuf.message import Message

from spillway.app.v1 import work_pb2 as pb

_JSON_FORMAT: dict[str, Any] = {"ensure_ascii": False, "allow_nan": False, "separators": (",", ":")}
_encoder = json.JSONEncoder(**_JSON_FORMAT)


def encode_json(value: object, encoder: json.JSONEncoder = _encoder) -> bytes:
    """Returns JSON text in UTF-8."""
    # Half a surrogate pair has no UTF-8. Its Python escape is also its JSON escape.
    return encoder.encode(value).encode(errors="backslashreplace")


@dataclass(frozen=True)
class Contract[Request = Any, Result = Any]:
    """The types of requests and results. Use `JsonContract` or `ProtobufContract`."""

    description: pb.Contract
    """The contract as the sidecar gets it. @private."""
    encode_request: Callable[[Request], bytes]
    decode_request: Callable[[bytes], Request]
    encode_result: Callable[[Result], bytes]
    decode_result: Callable[[bytes], Result]


class JsonContract[Request = Any, Result = Any](Contract[Request, Result]):
    """Requests and results are JSON values. For type checks, write `JsonContract[Mail, Sent]`.

    Args:
        name: The name in `contract: { json: NAME }` of the manifests.
        encoder: Converts the values that JSON lacks, such as a `Decimal`, in requests and results.
            It is a subclass of `json.JSONEncoder`, or a function like `default` of `json.dumps`.
    """

    def __init__(
        self, name: str, *, encoder: type[json.JSONEncoder] | Callable[[Any], Any] | None = None
    ) -> None:
        if isinstance(encoder, type) and issubclass(encoder, json.JSONEncoder):
            own = encoder(**_JSON_FORMAT)
        elif encoder is None or callable(encoder):
            own = json.JSONEncoder(default=encoder, **_JSON_FORMAT)
        else:
            raise ValueError(f"encoder is {encoder!r}. It must be a function or an encoder's class")
        encode = partial(encode_json, encoder=own)
        super().__init__(pb.Contract(json=name), encode, json.loads, encode, json.loads)


class ProtobufContract[RequestMessage: Message, ResultMessage: Message](
    Contract[RequestMessage, ResultMessage]
):
    """Requests and results are protobuf messages. The sidecar compares them with the manifest.

    Args:
        request: The generated class of `contract.request`.
        response: The generated class of `contract.response`.
    """

    def __init__(self, request: type[RequestMessage], response: type[ResultMessage]) -> None:
        files: dict[str, descriptor_pb2.FileDescriptorProto] = {}

        def collect(file: Any) -> None:
            if file.name not in files:
                for imported in file.dependencies:
                    collect(imported)
                files[file.name] = descriptor_pb2.FileDescriptorProto.FromString(file.serialized_pb)

        collect(request.DESCRIPTOR.file)
        collect(response.DESCRIPTOR.file)
        description = pb.Contract(
            request=request.DESCRIPTOR.full_name,
            response=response.DESCRIPTOR.full_name,
            descriptor_set=descriptor_pb2.FileDescriptorSet(
                file=files.values()
            ).SerializeToString(),
        )
        super().__init__(
            description,
            _encoder_of(request),
            request.FromString,
            _encoder_of(response),
            response.FromString,
        )


def _encoder_of(expected: type[Message]) -> Callable[[Message], bytes]:
    def encode(message: Message) -> bytes:
        # The bytes of another message type would often pass as this one.
        if not isinstance(message, expected):
            raise TypeError(f"expected {expected.__name__}, got {type(message).__name__}")
        # A batch compares its list across processes, in which maps have different orders.
        return message.SerializeToString(deterministic=True)

    return encode

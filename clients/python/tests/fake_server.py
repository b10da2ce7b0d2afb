"""`FakeServer`: a gRPC server in this process, whose replies the tests define."""

import threading
from concurrent.futures import ThreadPoolExecutor

import grpc

from quorate_client import messages
from quorate_client.transport import status_details

HEADER = {"cluster_id": 7, "server_id": 1, "role": "ROLE_LEADING", "epoch": 1, "zxid": 100}
THREAD_NAME = "fake-server"


def reply_class(method):
    return method.decode.__self__


def reply(method, **fields):
    """Creates a reply of a server whose state is at zxid 100."""
    return reply_class(method)(header=HEADER, **fields)


def abort(context, code, reason, **metadata):
    """Ends an RPC with a status that has `google.rpc.ErrorInfo`, or fails an operation of a Channel."""
    if isinstance(context, OperationContext):
        raise OperationError(reason, metadata)
    info = status_details._ErrorInfo(reason=reason, domain="quorate")
    for key, value in metadata.items():
        info.metadata.add(key=key, value=value)
    status = status_details._Status()
    status.details.add(type_url="type.googleapis.com/google.rpc.ErrorInfo", value=info.SerializeToString())
    context.set_trailing_metadata((("grpc-status-details-bin", status.SerializeToString()),))
    context.abort(code, f"the server replies {reason}")


def hang(request, context):
    """Sends nothing until the client gives up."""
    done = threading.Event()
    if context.add_callback(done.set):
        done.wait()


def open_session(request, context):
    return reply(messages.OPEN_SESSION, session_id=1, secret=bytes(16), timeout_ms=request.timeout_ms)


def keep_alive(requests, context):
    for _ in requests:
        yield reply(messages.KEEP_ALIVE, state="SESSION_STATE_ALIVE")


SESSION_HANDLERS = {
    messages.OPEN_SESSION: open_session,
    messages.KEEP_ALIVE: keep_alive,
    messages.CLOSE_SESSION: lambda request, context: reply(messages.CLOSE_SESSION),
}


PROBE_REPLY = reply(messages.CHANNEL, items=[{"reply": {"error": {"reason": "ERROR_REASON_BAD_ARGUMENTS"}}}])


class OperationContext:
    """What the handler of a unary method gets as its context if the call is an operation of a Channel."""

    def __init__(self, channel):
        self.channel = channel
        self.add_callback = channel.add_callback
        self.invocation_metadata = channel.invocation_metadata


class OperationError(Exception):
    def __init__(self, reason, metadata):
        state = {key: int(metadata.pop(key), 16) for key in ("cluster_id", "timeline_id", "zxid") if key in metadata}
        self.header = {**HEADER, **state} if "cluster_id" in state else HEADER
        error = {"reason": f"ERROR_REASON_{reason}", "message": f"the server replies {reason}", **metadata}
        self.reply = {"zxid": state.get("zxid", 0), "error": error}


class FakeServer(grpc.GenericRpcHandler):
    """`handlers` maps methods to functions of the request (or the iterator of requests) and the context.

    Unless there is a handler for `CHANNEL`, those of unary methods also answer the operations of Channels. With `None`
    as that handler, the server has no Channels, like a proxy that does not pass them on.
    """

    def __init__(self, handlers, *, threads=8, host="127.0.0.1", credentials=None):
        self.requests = []
        """Of unary calls and operations."""
        self.unary_count = 0
        self.channels = []
        """For each Channel, its messages after the probe."""
        handlers = {messages.CHANNEL: self.serve_channel, **handlers}
        self._handlers = {method.path: (method, handler) for method, handler in handlers.items() if handler}
        self._server = grpc.server(ThreadPoolExecutor(max_workers=threads, thread_name_prefix=THREAD_NAME))
        self._server.add_generic_rpc_handlers((self,))
        if credentials is None:
            self.port = self._server.add_insecure_port(f"{host}:0")
        else:
            self.port = self._server.add_secure_port(f"{host}:0", credentials)
        self.address = f"{host}:{self.port}"
        self._server.start()

    def service(self, call):
        if call.method == messages.HEALTH.path:
            return grpc.unary_unary_rpc_method_handler(lambda request, context: b"")
        if call.method not in self._handlers:
            return None
        method, handler = self._handlers[call.method]
        is_raw = method.request is bytes
        codec = (bytes, bytes) if is_raw else (method.request.FromString, reply_class(method).SerializeToString)
        if method in (messages.WATCH, messages.KEEP_ALIVE, messages.STREAM_TREE, messages.CHANNEL):
            return grpc.stream_stream_rpc_method_handler(handler, *codec)

        def record(request, context):
            self.requests.append(request)
            self.unary_count += 1
            return handler(request, context)

        return grpc.unary_unary_rpc_method_handler(record, *codec)

    def serve_channel(self, requests, context):
        (probe,) = next(requests).operations
        assert probe.WhichOneof("operation") is None
        self.channels.append(received := [])
        yield PROBE_REPLY
        for request in requests:
            received.append(request)
            for operation in request.operations:
                yield self.answer(operation, context)

    def answer(self, operation, context):
        """Returns the message of a Channel with the reply to an operation."""
        name = operation.WhichOneof("operation")
        handler = next(handler for method, handler in self._handlers.values() if method.operation == name)
        self.requests.append(getattr(operation, name))
        try:
            result = handler(getattr(operation, name), OperationContext(context))
            header = result.header if result is not None and result.HasField("header") else None
            fields = {name: result}
        except OperationError as error:
            header, fields = error.header, error.reply
        return reply_class(messages.CHANNEL)(header=header, items=[{"reply": {"id": operation.id, **fields}}])

    def stop(self):
        self._server.stop(None)

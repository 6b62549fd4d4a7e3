"""Keeps the client safe across a fork, which may happen at any moment.

A child inherits the objects of a stream without their threads, and any of their locks may be held.
So it never uses them: each stream remembers its process, and a Demand opens a new one in the child.
The process id tells them apart, because uWSGI forks without running Python's hooks. Under gevent
the threads are greenlets, which do survive. They stop when they notice that they are in a child.

The fork hooks release the resources that a child shares with its parent:

- The sockets. A child that outlived a worker would keep its stream open, and so its leases.
- A worker's signal handlers. asyncio reports signals through a pipe, so a SIGTERM for the child
  would stop the parent instead. The signals are blocked during the fork, so that none is lost.

Without the hooks, a child also inherits the GIL as it is, and hangs if another thread had it or
waited for it. So while uWSGI loads the application, a Demand ends its threads after each call.
"""

import multiprocessing
import os
import signal
import socket
import sys
import threading
import traceback
from collections.abc import Callable
from contextlib import suppress
from typing import NoReturn

from spillway._errors import SpillwayError

STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT)

sockets: set[socket.socket] = set()
"""The open connections of this process."""
workers: set[object] = set()
"""The workers that are serving in this process."""

# A process can get the id of a dead ancestor, but not the same number of forks.
_fork_count = 0
_forking_thread = 0
_signal_masks: dict[int, set[int | signal.Signals]] = {}


def this_process() -> tuple[int, int]:
    """Returns a value that differs from that of every ancestor."""
    return os.getpid(), _fork_count


def daemon(name: str, target: Callable[..., object], *arguments: object) -> threading.Thread:
    """Returns a thread that has not started. Its target must return if it is in a child."""
    process = this_process()

    def run() -> None:
        target(*arguments)
        if process != this_process():
            # A child has forgotten this thread, so its end would print a KeyError.
            threading.Event().wait()

    return threading.Thread(target=run, name=f"spillway {name}", daemon=True)


def forked_error(what: str, advice: str) -> SpillwayError:
    """Refuses the use of an object that only works in the parent."""
    return SpillwayError("FORKED", f"{what} belongs to the parent of this process. {advice}")


def leave_child(error: BaseException | None) -> NoReturn:
    """Ends a child that has returned from the program's function, with `error` if it raised one."""
    if threading.get_ident() != _forking_thread:
        threading.Event().wait()  # This greenlet belongs to the parent.
    code = error.code if isinstance(error, SystemExit) else error
    with suppress(Exception):
        if error is not None and not isinstance(code, int | None):
            traceback.print_exception(error)
        sys.stdout.flush()
        sys.stderr.flush()
    os._exit(code if isinstance(code, int) else int(code is not None))


def is_loading_in_uwsgi() -> bool:
    """Returns whether uWSGI is loading the application, and will fork its workers afterwards."""
    uwsgi = sys.modules.get("uwsgi")
    if uwsgi is None or not hasattr(uwsgi, "mule_id"):
        return False
    return bool(uwsgi.worker_id() == uwsgi.mule_id() == 0)


def is_importing_main_again() -> bool:
    """Returns whether a child of `spawn` or `forkserver` is running the program's top level."""
    # The standard library uses the same mark. Launchers such as coverage replace `__main__` too.
    return getattr(multiprocessing.current_process(), "_inheriting", False)


def _before() -> None:
    if workers:
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
        _signal_masks[threading.get_ident()] = mask


def _unblock_signals() -> None:
    if (mask := _signal_masks.pop(threading.get_ident(), None)) is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def _in_child() -> None:
    global _fork_count, _forking_thread
    _fork_count, _forking_thread = _fork_count + 1, threading.get_ident()
    try:
        while sockets:
            with suppress(OSError):
                sockets.pop().close()
        if workers:
            workers.clear()
            signal.set_wakeup_fd(-1)
            if callable(signal.getsignal(signal.SIGTERM)):
                signal.signal(signal.SIGTERM, signal.SIG_DFL)
            if callable(signal.getsignal(signal.SIGINT)):
                signal.signal(signal.SIGINT, signal.default_int_handler)
    finally:
        _unblock_signals()
        _signal_masks.clear()


os.register_at_fork(before=_before, after_in_parent=_unblock_signals, after_in_child=_in_child)

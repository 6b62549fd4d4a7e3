"""The client in forked processes and under gevent."""

import os
import signal

import pytest
from rig import Rig, next_line

PATCHES = {"threads": "", "gevent": "from gevent import monkey; monkey.patch_all()"}


@pytest.mark.parametrize("model", PATCHES)
def test_a_child_that_is_forked_at_any_moment_uses_the_demand_and_handles_of_its_parent(
    rig: Rig, model: str
) -> None:
    rig.work(lambda request: request)
    program = rig.program(
        rig.producer_socket,
        f"""
        {PATCHES[model]}
        import os, threading, warnings
        warnings.simplefilter("ignore", DeprecationWarning)
        demand = spillway.Demand(NAME, CONTRACT)

        def fork(check):
            if (child := os.fork()) == 0:
                raise SystemExit(0 if check() else 1)
            assert os.waitpid(child, 0)[1] == 0

        def add(request):
            return demand.add(request).result() == request

        def keep_adding(parent=os.getpid()):
            while not is_done and os.getpid() == parent:
                assert add("parent")

        fork(lambda: add("before the first add"))
        is_done, busy = False, threading.Thread(target=keep_adding, daemon=True)
        busy.start()
        for number in range(8):
            handle = demand.add(number, delay_seconds=0.02)
            fork(lambda: add("child") and handle.result() == number)
            assert handle.result() == number
        is_done = True
        busy.join()
        with demand._producer().lock, demand._lock():
            fork(lambda: add("while the locks are held"))
        print(add("last"))
        """,
    )
    assert next_line(program) == "True"
    assert program.wait() == 0


@pytest.mark.parametrize("keyword", ["def", "async def"])
def test_the_children_of_a_function_end_as_usual_and_the_worker_continues(
    rig: Rig, keyword: str
) -> None:
    program = rig.program(
        rig.worker_socket,
        f"""
        import multiprocessing, os, subprocess, sys, time
        worker = spillway.Worker()

        @worker.capability(NAME, CONTRACT)
        {keyword} work(how):
            if how == "subprocess":
                child = subprocess.Popen(["sleep", "3600"], preexec_fn=os.setsid)
                child.terminate()
                return child.wait()
            if how in ("return", "exit", "progress"):
                if child := os.fork():
                    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
                if how == "progress":
                    spillway.current_attempt().progress("refused")
                return sys.exit(3) if how == "exit" else None
            context = multiprocessing.get_context(how)
            children = [context.Process(target=time.sleep, args=[it]) for it in (3600, 0)]
            children[0].start()
            children[0].terminate()
            children[1].start()
            return [child.join() or child.exitcode for child in children]

        worker.run()
        """,
    )
    expected = {"subprocess": -15, "return": 0, "exit": 3, "progress": 1, "fork": [-15, 0]}
    if keyword == "def":
        expected |= {"spawn": [-15, 0], "forkserver": [-15, 0]}
    demand = rig.demand()
    assert {how: demand.add(how).result() for how in expected} == expected
    assert demand.add("return").result() == 0
    program.terminate()
    assert program.wait() == 0


def test_a_worker_runs_under_a_launcher_that_replaces_the_main_module(rig: Rig) -> None:
    rig.program(
        rig.worker_socket,
        """
        import multiprocessing, sys, types
        sys.modules["__main__"] = types.ModuleType("__main__")
        worker = spillway.Worker()
        worker.capability(NAME, CONTRACT)(lambda request: request)
        worker.run()
        """,
    )
    assert rig.demand().add(7).result() == 7


def test_a_child_that_outlives_its_worker_keeps_no_lease(rig: Rig) -> None:
    program = rig.program(
        rig.worker_socket,
        """
        import os, time
        worker = spillway.Worker()

        @worker.capability(NAME, CONTRACT)
        def work(_):
            if os.fork() == 0:
                print(os.getpid())
            time.sleep(3600)

        worker.run()
        """,
    )
    handle = rig.demand().add(None)
    rig.stack.callback(os.kill, int(next_line(program)), signal.SIGKILL)
    program.kill()
    rig.work(lambda _: "second worker")
    assert handle.result() == "second worker"


def test_greenlets_add_and_work_at_once_although_gevent_patches_late(rig: Rig) -> None:
    program = rig.program(
        rig.worker_socket,
        f"""
        demand = spillway.Demand(NAME, CONTRACT, socket={rig.producer_socket!r}, on_outcome=id)
        {PATCHES["gevent"]}
        import gevent, os, threading
        worker, together = spillway.Worker(), threading.Barrier(8)
        worker.capability(NAME, CONTRACT)(lambda _: together.wait())

        def produce():
            adds = [gevent.spawn(lambda: demand.add(None).result()) for _ in range(8)]
            print(sorted(add.get() for add in adds))

        gevent.spawn(produce)
        worker.run()
        """,
    )
    assert next_line(program) == str(list(range(8)))
    program.terminate()
    assert program.wait() == 0


def test_gevent_wakes_the_event_loop_after_a_step_and_a_close(rig: Rig) -> None:
    program = rig.program(
        rig.worker_socket,
        f"""
        {PATCHES["gevent"]}
        import asyncio
        worker = spillway.Worker()

        @worker.capability(NAME, CONTRACT)
        async def work(request):
            async with spillway.AsyncDemand(NAME, socket={rig.producer_socket!r}) as demand:
                await demand.lookup("none")
            return await spillway.current_attempt().step_async("echo", lambda _: request)

        worker.run()
        """,
    )
    assert rig.demand().add(7).result() == 7
    program.terminate()
    assert program.wait() == 0


def test_no_thread_is_left_while_uwsgi_loads_the_application(rig: Rig) -> None:
    rig.work(lambda request: request)
    program = rig.program(
        rig.producer_socket,
        """
        import sys, threading, types
        sys.modules["uwsgi"] = types.SimpleNamespace(worker_id=lambda: 0, mule_id=lambda: 0)
        demand = spillway.Demand(NAME, CONTRACT)
        handle = demand.add(7, delay_seconds=0.1)
        print(threading.active_count(), handle.result(), threading.active_count())
        """,
    )
    assert next_line(program) == "1 7 1"

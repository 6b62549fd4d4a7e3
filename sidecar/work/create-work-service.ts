import type { Node } from "./node.ts";
import type { Caller } from "./service/calls.ts";
import type { WorkService } from "./service/work-service.ts";

/** Combines the queues and pools of a node, and the queues of other pods, into one service. */
export function createWorkService(node: Node, caller: Caller = "program"): WorkService {
  const { demands, capabilities, queuePeers } = node;
  const call: WorkService["call"] = (it) => queuePeers.calls.call(it, caller);
  const add: WorkService["add"] = (demand, request, options, adder = {}) => {
    const host = demands.hostFor(demand, caller);
    if (!host.ok) return Promise.resolve(host);
    const discovery = queuePeers.discoveryFor(host.value, options);
    if (discovery !== undefined) return discovery.then(() => add(demand, request, options, adder));
    return host.value.add(request, options, adder, call);
  };
  return {
    contractOf(kind, name) {
      if (kind === "capability") return capabilities.hosts.get(name)?.contract.resolved;
      const host = demands.hostFor(name, caller);
      return host.ok ? host.value.contract.resolved : undefined;
    },
    clocks: () => demands.clocks(),
    demands: () => demands.demands(caller),
    demand: (name) => demands.demand(name, caller),
    describe: (own) => queuePeers.calls.describe(own),
    add,
    call,
    watch(id, waiter) {
      const host = demands.guard({ case: "lookup", value: id }, caller);
      return host.ok && host.value.store.watch(id, waiter);
    },
    unwatch: (...args) => demands.unwatch(...args),
    expect(demand) {
      const host = demands.hostFor(demand, caller);
      if (host.ok) host.value.store.expect?.();
    },
    addsMayWait: (demand) => demands.hosts.get(demand)?.options.queue.overflow === "wait",
    subscribeOutcomes(demand, ...args) {
      const host = demands.hostFor(demand, caller);
      return host.ok ? { ok: true, value: host.value.outcomes.subscribe(...args) } : host;
    },
    countReader: (...args) => demands.countReader(...args),
    capabilities: () => capabilities.capabilities(),
    capability: (name) => capabilities.capability(name),
    pull: (...args) => capabilities.pull(...args),
    settle: (...args) => capabilities.settle(...args),
    hasBacklog: (name) => capabilities.hasBacklog(name),
    capabilityOfLease: (lease) => capabilities.capabilityOfLease(lease),
    checkpointOf: (lease) => capabilities.checkpointOf(lease),
    openPresence: (...args) => capabilities.openPresence(...args),
    reportNotReady: (...args) => {
      capabilities.reportNotReady(...args);
    },
    reportRefusedResult: (...args) => {
      capabilities.reportRefusedResult(...args);
    },
    setRestarting: (isRestarting) => capabilities.setRestarting(isRestarting),
    onLeaseEnded: (...args) => capabilities.onLeaseEnded(...args),
  };
}

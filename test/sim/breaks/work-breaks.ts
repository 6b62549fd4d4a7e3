import type { SourceBreak } from "./install-break.ts";

/** Ways to damage the work engines, each with the checker that has to notice. */
export const workBreaks: readonly SourceBreak[] = [
  {
    name: "outcome-twice",
    checker: "one-outcome",
    file: "sidecar/work/queue/settlement.ts",
    from: "    this.#listener.ended(job);\n",
    to: "    this.#listener.ended(job);\n    this.#listener.ended(job);\n",
  },
  {
    name: "redriven-in-the-same-run",
    checker: "one-outcome",
    file: "sidecar/work/jobs/job-store.ts",
    from: "    job.run = clampCount(job.run + 1);\n",
    to: "",
  },
  {
    name: "redriven-with-old-attempts",
    checker: "attempts",
    file: "sidecar/work/jobs/job-store.ts",
    from: "  job.failed = 0;\n",
    to: "",
  },
  {
    name: "job-forgotten",
    checker: "liveness",
    file: "sidecar/work/jobs/job-store.ts",
    from: '    expectState(job, job.state === "delayed");\n    this.#makeReady(job, nowMs);',
    to: '    this.#setState(job, "ready");\n    void nowMs;',
  },
  {
    name: "urgent-jobs-go-last",
    checker: "urgent-first",
    file: "sidecar/work/core/fairness.ts",
    from: "this.#urgentLead > 0 ? other",
    to: "this.#urgentLead < Infinity ? other",
  },
  {
    name: "running-jobs-do-not-count",
    checker: "fewest-running",
    file: "sidecar/work/core/fairness.ts",
    from: "    one.tenant.runningShare - other.tenant.runningShare ||\n",
    to: "",
  },
  {
    name: "tenant-keeps-its-place-after-a-lease",
    checker: "fewest-running",
    file: "sidecar/work/core/fairness.ts",
    from: "      tenant.usedMs += ranMs / tenant.weight;\n    }\n    reorder(tenant);\n",
    to: "      tenant.usedMs += ranMs / tenant.weight;\n    }\n",
  },
  {
    name: "contract-not-described",
    checker: "liveness",
    file: "sidecar/work/worker/capability-channels.ts",
    from: "target.wantsDescriptors ? contract.descriptorSet : noBytes",
    to: "noBytes",
  },
  {
    name: "renewal-ignored",
    checker: "one-lease",
    firstSeed: 16,
    file: "sidecar/work/queue/demand-protocol.ts",
    from: "    job.lease.untilMs = nowMs + durationMs;\n",
    to: "    void durationMs;\n",
  },
  {
    name: "stale-accepted",
    checker: "stale-lease",
    file: "sidecar/work/queue/demand-protocol.ts",
    from: "leaseOfChannel(job, channel, settlement.lease)",
    to: "job.lease",
  },
  {
    name: "one-worker-more",
    checker: "max-workers",
    file: "sidecar/work/queue/worker-admission.ts",
    from: "state.channels.admittedCount >= state.options.maxProviders",
    to: "state.channels.admittedCount > state.options.maxProviders",
  },
  {
    name: "credit-exceeded",
    checker: "credit",
    file: "sidecar/work/queue/demand-channels.ts",
    from: "  return Math.max(0, channel.limit - channel.delivered);",
    to: "  return Math.max(0, channel.limit + 1 - channel.delivered);",
  },
  {
    name: "spare-used-twice",
    checker: "credit",
    file: "sidecar/work/queue/demand-channels.ts",
    from: "limit > channel.sparesDelivered",
    to: "limit >= channel.sparesDelivered",
  },
  {
    name: "spare-for-a-flood",
    checker: "spare-use",
    file: "sidecar/work/queue/granting.ts",
    from: "!fairness.deservesSpare || ",
    to: "",
  },
  {
    name: "parked-passes-its-equal",
    checker: "parked-order",
    file: "sidecar/work/worker/lease-ahead.ts",
    from: "rank >= lease.rank",
    to: "rank > lease.rank",
  },
  {
    name: "credit-not-awaited",
    checker: "slots",
    file: "sidecar/work/worker/capability-state.ts",
    from: "    if (isLowered) channel.loweredFrom = channel.limit;\n",
    to: "",
  },
  {
    name: "slots-overbooked",
    checker: "slots",
    file: "sidecar/work/worker/credit-split.ts",
    from: "    const headroom = free - offered;",
    to: "    const headroom = free;",
  },
  {
    name: "queue-unbounded",
    checker: "bounds",
    file: "sidecar/work/queue/queue-full.ts",
    from: "used.jobs + jobs <= maxJobs && ",
    to: "",
  },
  {
    name: "adds-ignore-dead-jobs",
    checker: "bounds",
    file: "sidecar/work/queue/queue-full.ts",
    from: "jobs: pendingJobs + dead.jobs + jobs, bytes: pendingBytes + dead.bytes + bytes",
    to: "jobs: pendingJobs + jobs, bytes: pendingBytes + bytes",
  },
  {
    name: "dead-letter-unbounded",
    checker: "bounds",
    file: "sidecar/work/jobs/job-store.ts",
    from: "    this.dead.trim(deadLetter, nowMs);\n",
    to: "",
  },
  {
    name: "expiry-only-on-pull",
    checker: "liveness",
    file: "sidecar/work/jobs/job-store.ts",
    from: "      this.#timers.peek()?.dueMs ?? Infinity,",
    to: "      Infinity,",
  },
  {
    name: "crash-not-counted",
    checker: "attempts",
    file: "sidecar/work/queue/settlement.ts",
    from: "    if (lease.startedAtMs !== undefined) {",
    to: "    if (lease.startedAtMs !== undefined && job.failed < 0) {",
  },
  {
    name: "runtime-unbounded",
    checker: "one-lease",
    file: "sidecar/work/queue/demand-protocol.ts",
    from: "    lease.runtimeUntilMs = nowMs + maxRuntimeMs;",
    to: "    lease.runtimeUntilMs = nowMs + 100 * maxRuntimeMs;",
  },
  {
    name: "acknowledged-first",
    checker: "recorded-first",
    file: "sidecar/work/queue/demand-state.ts",
    from: '    this.#effects.push({ type: "send", channelId, message });',
    to: '    this.#effects.unshift({ type: "send", channelId, message });',
  },
  {
    name: "credit-lost",
    checker: "liveness",
    file: "sidecar/work/worker/capability-pool.ts",
    from: "if (Number(kind.value.revision) === channel.revision) channel.loweredFrom = undefined;",
    to: "",
  },
  {
    name: "started-late",
    checker: "started-first",
    file: "sidecar/work/worker/capability-intake.ts",
    from: "  state.sendStarted(lease);\n",
    to: "",
  },
  {
    name: "slot-freed-at-loss",
    checker: "work-bound",
    file: "sidecar/work/worker/capability-state.ts",
    from: '    this.leases.setPhase(lease, "ended");\n',
    to: '    this.leases.setPhase(lease, "settling");\n',
  },
  {
    name: "granted-stays-ready",
    checker: "no-throw",
    file: "sidecar/work/jobs/job-store.ts",
    from: "    this.ready.remove(job, false);\n    this.limiter.leaseBegan(",
    to: "    this.limiter.leaseBegan(",
  },
  {
    name: "settled-before-recorded",
    checker: "recorded-first",
    file: "sidecar/work/queue/demand-state.ts",
    from: `    this.#settled.set(channelId, { status, state, leases: [lease] });
  }

  #flushSettled(channelId: number): void {
    const list = this.#settled.get(channelId);
    if (list === undefined) return;
    this.#settled.delete(channelId);
    this.send(channelId, settled(list.leases, list.status, list.state));
`,
    to: `    const leases = [lease];
    this.#settled.set(channelId, { status, state, leases });
    this.send(channelId, settled(leases, status, state));
  }

  #flushSettled(channelId: number): void {
    this.#settled.delete(channelId);
`,
  },
  {
    name: "settled-after-close",
    checker: "closed-last",
    file: "sidecar/work/queue/demand-state.ts",
    from: '    this.#flushSettled(channelId);\n    this.emit({ type: "closeChannel"',
    to: '    this.emit({ type: "closeChannel"',
  },
  {
    name: "settled-of-another-link",
    checker: "one-answer",
    file: "sidecar/work/queue/demand-state.ts",
    from: "    const list = this.#settled.get(channelId);\n    if (\n",
    to: "    const list = [...this.#settled.values()].at(-1);\n    if (\n",
  },
  {
    name: "started-of-another-link",
    checker: "started-first",
    file: "sidecar/work/worker/capability-state.ts",
    from: "    const leases = this.#started.get(channel);\n",
    to: "    const leases = [...this.#started.values()].at(-1);\n",
  },
  {
    name: "started-of-an-earlier-turn",
    checker: "started-first",
    file: "sidecar/work/worker/capability-state.ts",
    from: "    this.#started.clear();\n",
    to: "",
  },
  {
    name: "credit-taken-once-a-turn",
    checker: "credit",
    firstSeed: 14,
    file: "sidecar/work/queue/demand-protocol.ts",
    from: "  state.channels.setLimit(channel, limit);\n",
    to: "  if (!state.credited.includes(channel)) state.channels.setLimit(channel, limit);\n",
  },
  {
    name: "copy-refused",
    checker: "stale-lease",
    file: "sidecar/work/queue/demand-protocol.ts",
    from: "    const duplicate = job instanceof EndedJob && isDuplicate(job, channel, settlement);\n",
    to: "    const duplicate = false;\n",
  },
];

/** These show only with settings at the ends of their ranges. */
export const extremesBreaks: readonly SourceBreak[] = [
  {
    name: "credit-above-the-cap",
    checker: "liveness",
    file: "sidecar/work/worker/capability-state.ts",
    from: "Math.min(free + ahead - this.parked.length, maxChannelCredit)",
    to: "free + ahead - this.parked.length",
    firstSeed: 20,
  },
];

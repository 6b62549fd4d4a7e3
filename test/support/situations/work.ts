/** Failures in which work has stopped, or soon will. */
import type { Situation } from "./situation.ts";

const roomWarnings = {
  file: "test/unit/cli/inspect/work-status.dead-jobs.test.ts",
  test: "status warns when keys or dead jobs take 80 % of their room",
} as const;

const sameMessages = "with the same contract";

const applications: readonly Situation[] = [
  {
    name: "unserved",
    what: "Jobs wait, but no worker is connected.",
    says: {
      condition: "Ready=False NoWorkers",
      status: ["NO_WORKER", "has no worker"],
      alert: "SpillwayNoWorkers",
    },
    next: `Start pods that a Capability ${sameMessages} selects.`,
    reproducedBy: "pods",
  },
  {
    name: "too-few",
    what: "Jobs wait, and fewer workers are connected than `desiredProviders`.",
    says: {
      condition: "Degraded=True BelowDesired",
      status: ["WORKERS_MISSING", "has 1 of 3 desired workers"],
      alert: "SpillwayWorkerDeficit",
    },
    next: "Start more workers, let `scale` of the Capability start them, or lower `desiredProviders`.",
    reproducedBy: "pods",
  },
  {
    name: "overloaded",
    what: "Every worker is busy, and jobs wait for more than 5 minutes.",
    says: { alert: "SpillwayJobsWaitTooLong" },
    next: "Start more pods, or raise `concurrency`. `spillway explain -n NAMESPACE JOB_ID` shows which workers are busy.",
    reproducedBy: "pods",
  },
  {
    name: "deaf",
    what: "The program does not listen on the port of its Capability.",
    says: {
      condition: "Ready=False ApplicationNotAccepting",
      status: ["NOT_DELIVERING", "application not listening on port"],
      alert: "SpillwayApplicationNotAccepting",
    },
    next: "Read the log of the pod that the message names. Compare `deliver.port` with the program.",
    reproducedBy: "pods",
  },
  {
    name: "not-ready",
    what: "The program listens, but its `readyPath` answers that it is not ready.",
    says: {
      condition: "Ready=False ApplicationNotAccepting",
      status: ["NOT_DELIVERING", "application not ready"],
      alert: "SpillwayApplicationNotAccepting",
    },
    next: "Read the log of the pod that the message names, to see what the program waits for.",
    reproducedBy: "pods",
  },
  {
    name: "wrong-path",
    what: "The program answers 404 or 405 to every job.",
    says: {
      condition: "Ready=False ApplicationNotAccepting",
      status: ["NOT_DELIVERING", "correct deliver.path of the Capability"],
      alert: "SpillwayApplicationNotAccepting",
    },
    next: "Correct `deliver.path`, or add the route to the program. The jobs stay in the queue.",
    reproducedBy: "pods",
  },
  {
    name: "idle",
    what: "The program runs, but never asks for jobs.",
    says: {
      condition: "Ready=False ApplicationNotAccepting",
      status: ["NOT_DELIVERING", "the application does not pull"],
    },
    next: "The program must pull jobs of this Capability. Compare the name in its code with the manifest. To push jobs instead, add `deliver` to the Capability.",
    reproducedBy: "pods",
  },
  {
    name: "crashing",
    what: "The program keeps crashing.",
    says: {
      condition: "Ready=False ApplicationNotAccepting",
      status: ["POD_NOT_READY", "is not ready"],
    },
    next: "`kubectl logs POD --previous` shows its last log lines.",
    reproducedBy: "pods",
  },
  {
    name: "sqs-refused",
    what: "A job framework names an SQS queue that does not select its pod, or uses an action that is not served. Or another program has the SQS port.",
    says: { status: ["SQS_REFUSED", "SQS requests of"] },
    next: "The message says what to do. [The reference](../reference/sqs.md) has the rules.",
    reproducedBy: "folder",
  },
];

const attempts: readonly Situation[] = [
  {
    name: "too-slow",
    what: "Jobs take longer than their lease, so they are done again and again.",
    says: {
      status: ["LEASES_LOST", "is too slow for its leases"],
      alert: "SpillwayAttemptsFailing",
    },
    next: "Send heartbeats, or raise `lease.duration` of the Demand.",
    reproducedBy: "pods",
  },
  {
    name: "mistyped",
    what: "The program's results are refused with `INVALID_PAYLOAD`, so jobs are done again and again.",
    says: { status: ["RESULTS_REFUSED", "sends invalid results"] },
    next: "The message names the field and the rule. Correct the result of the program.",
    reproducedBy: "folder",
  },
  {
    name: "failing",
    what: "The program fails most attempts.",
    says: {
      status: ["ATTEMPTS_FAILING", "fail, most often with"],
      alert: "SpillwayAttemptsFailing",
    },
    next: "`spillway jobs -n NAMESPACE DEMAND --state delayed` shows the errors. Correct the cause, then run `spillway redrive -n NAMESPACE DEMAND --state delayed --all`.",
    reproducedBy: "pods",
  },
  {
    name: "given-up",
    what: "Jobs are dead, because the worker has rejected them or all their attempts have failed.",
    says: { status: ["JOBS_DEAD", "dead, the last with BROKEN"], alert: "SpillwayDeadLetters" },
    next: "`spillway explain` shows why. Correct the cause, then run `spillway redrive -n NAMESPACE DEMAND --all`.",
    reproducedBy: "pods",
  },
  {
    name: "dead-schedule",
    what: "SQL has given a schedule an invalid cron expression or time zone, so it adds no runs.",
    says: { status: ["SCHEDULES_DEAD", "has dead schedules"] },
    next: "`spillway jobs -n NAMESPACE DEMAND --schedules --state dead` lists them. Add each again with valid values, or discard it.",
    reproducedBy: "folder",
  },
  {
    name: "ambiguous-schedule",
    what: "A schedule of an earlier release has a zone such as `BST`, or days that crons read differently.",
    says: { status: ["SCHEDULES_AMBIGUOUS", "goes on as before"] },
    next: "Add it again, or change the manifest, with the value that `status` suggests.",
    reproducedBy: {
      file: "test/unit/cli/inspect/schedule-status.test.ts",
      test: "status names a stored schedule whose rule has several readings",
    },
  },
  {
    name: "awaited-tenant",
    what: "The runs of a schedule wait for the children of a paused tenant, and pile up.",
    says: { status: ["RUNS_WAIT_FOR_TENANT", "Later runs pass them"] },
    next: "Resume the tenant, or cancel its jobs. Let the runs add no children for suspended customers.",
    reproducedBy: "folder",
  },
  {
    name: "unknown-kind",
    what: "No worker has the code for a kind, so its jobs come back again and again.",
    says: { status: ["KIND_UNKNOWN", "have no code for"], alert: "SpillwayKindUnknown" },
    next: "Release workers that have the kind, or run `spillway cancel -n NAMESPACE DEMAND --kind KIND`.",
    reproducedBy: "folder",
  },
  {
    name: "stalled-delivery",
    what: "Jobs could run, but a worker that has had free slots for a minute gets none of them.",
    says: { status: ["DELIVERY_STALLED", "has had free slots"] },
    next: "`spillway explain` says why a ready job waits. Raise `maxDemands` if the worker has more queues to serve than that. If you find no cause, restart the worker's pod and report a bug.",
    reproducedBy: "folder",
  },
  {
    name: "stalled-batch",
    what: "A batch has not moved for ten minutes, so its parent waits.",
    says: { status: ["BATCH_STALLED", "has not moved"] },
    next: "`spillway jobs -n NAMESPACE DEMAND --batch ID` lists its jobs, and `spillway explain` says why one waits. If all have ended, other jobs fill the queue: add workers, or raise `queue.maxJobs`.",
    reproducedBy: {
      file: "test/unit/cli/inspect/work-status.jobs.test.ts",
      test: "a stalled batch is a problem, unless its jobs only wait for their times",
    },
  },
  {
    name: "dropping",
    what: "More jobs have died than `deadLetter.maxJobs` allows. Some were deleted, and cannot be retried.",
    says: { status: ["DEAD_JOBS_DROPPED", "were deleted because too many are kept"] },
    next: "Raise or remove `deadLetter.maxJobs`. The producers got an error, and can add the jobs again.",
    reproducedBy: "folder",
  },
  {
    name: "lonely",
    what: "A replicated queue under `spillway up` has no backup. It works, but would be lost with its primary.",
    says: { status: ["NO_BACKUP", "would be lost with its primary"] },
    next: "Run two replicas or more, or use `store: Postgres`.",
    reproducedBy: "folder",
  },
  {
    name: "headless",
    what: "No sidecar reports as the primary of a replicated queue. Adds wait, and then fail with `QUEUE_AWAY`.",
    says: { status: ["NO_PRIMARY", "has no primary, so adds wait"] },
    next: "A backup takes over within seconds. If none does, check that the operator or `spillway up` runs.",
    reproducedBy: "folder",
  },
  {
    name: "unconfirmed",
    what: "The backup of a replicated queue does not respond, and no operator allows the primary to go on without it. The queue stands still.",
    says: { status: ["QUEUE_STALLED", "stands still"] },
    next: "Start the operator. The primary then goes on alone, and copies the queue to a new backup.",
    reproducedBy: {
      file: "test/unit/cli/up/folder-status.test.ts",
      test: "a replicated queue without a primary or backup is a problem",
    },
  },
  {
    name: "overflowing",
    what: "The queue is full. New jobs are refused with `QUEUE_FULL`, or their callers wait.",
    says: {
      status: ["QUEUE_FULL", "is full"],
      alert: "SpillwayQueueRefusing",
    },
    next: "Start more workers, redrive or discard dead jobs, or raise `queue.maxJobs` and `queue.maxBytes`. Producers should try again later.",
    reproducedBy: "pods",
  },
  {
    name: "forgetful",
    what: "Unfinished jobs were lost: both replicas of a queue in memory ended, or its Demand was created again with another store.",
    says: { status: ["JOBS_LOST", "Add the jobs again"], alert: "SpillwayJobsLost" },
    next: "Add the jobs again. [Stores](../jobs/queues.md) says how to prevent the next loss.",
    reproducedBy: "folder",
  },
  {
    name: "alone",
    what: "The queue of the Demand has no backup.",
    says: {
      condition: "Redundant=False PrimaryAlone",
      status: ["CONDITION", "would lose data if a pod were lost"],
      alert: "SpillwayQueueNotRedundant",
    },
    next: "Start a worker, or a second pod of the Demand. If there is one, check whether the pods can reach each other, and whether their sidecars have free memory.",
    reproducedBy: "pods",
  },
  {
    name: "together",
    what: "The primary and the backup of a queue share a node, and would be lost with it.",
    says: {
      condition: "Redundant=False BackupOnSameNode",
      status: ["CONDITION", "are both on the node"],
    },
    next: "Start a pod on another node, and [spread the pods](install.md#your-own-programs).",
    reproducedBy: "pods",
  },
  {
    name: "heavy",
    what: "The backlog is too large to be copied to a new pod within the grace period.",
    says: {
      condition: "Redundant=False BacklogTooLarge",
      status: ["CONDITION", "within the grace period"],
      alert: "SpillwayBacklogTooLarge",
    },
    next: "Raise `terminationGracePeriodSeconds` as the message says, request more CPU, or start more workers.",
    reproducedBy: "pods",
  },
  {
    name: "marooned",
    what: "All replicas of a queue are on a node that does not respond. The queue waits, and adds fail.",
    says: { condition: "Ready=False NodeLost", alert: "SpillwayQueueNodeLost" },
    next: "Bring the node back. Or switch it off and run the command in the message, which loses the jobs.",
    reproducedBy: {
      file: "test/component/operator/controller/cache/cluster-cache.queue-risks.test.ts",
      test: "a queue on a lost node names the command that ends the wait, and has a metric",
    },
  },
  {
    name: "unplugged",
    what: "A pod cannot use the database of its queue: it is down, or the address, a password, a certificate, a grant or the schema is wrong.",
    says: {
      condition: "Ready=False DatabaseAway",
      status: ["DATABASE_AWAY", "The address of the database is missing"],
      check: "has no database for the Demand",
      alert: ["SpillwayDatabaseAway", "SpillwayPodWithoutDatabase"],
    },
    next: "Do what the message says. Nothing is lost.",
    reproducedBy: "pods",
  },
  {
    name: "bloated",
    what: "The database needs a second or more to find new rows, so jobs start late.",
    says: { status: ["DATABASE_SLOW", "stops vacuum"] },
    next: "End the long transaction that the message mentions, or give the database more CPU.",
    reproducedBy: {
      file: "test/integration/postgres/set-up.test.ts",
      test: "status says when the search for new rows is slow, and names an old transaction",
    },
  },
  {
    name: "exposed",
    what: "Every role of the database can read and change jobs, as after a restore without privileges.",
    says: { status: ["DATABASE_OPEN", "may call the routines"] },
    next: "Run the SQL of `spillway postgres schema` again, with the options for your roles.",
    reproducedBy: {
      file: "test/integration/postgres/restore.test.ts",
      test: "without privileges is reported, and the schema's SQL closes it",
    },
  },
  {
    name: "renamed",
    what: "A Demand has unfinished jobs in the database, but no pod serves it, as after a rename.",
    says: { status: ["DEMAND_UNSERVED", "has had no primary"] },
    next: "Run a pod of that Demand until its jobs are done, and find what still adds to it.",
    reproducedBy: "folder",
  },
  {
    name: "walled",
    what: "Sidecars cannot connect to the pod that has the queue, although it runs.",
    says: {
      condition: "Degraded=True PeerPortBlocked",
      status: ["CONDITION", "are reset or dropped"],
    },
    next: "Allow TCP port 17077 in [NetworkPolicies](../background/security-model.md#network), and exclude it from a [service mesh](install.md#service-meshes).",
    reproducedBy: "pods",
  },
  {
    name: "no-pod-left",
    what: "No producer and no worker of a Demand runs any more, for example because a Kubernetes Job has ended.",
    says: { condition: "Ready=False NoEligiblePod" },
    next: "The next pod begins a new queue. With `store: Postgres`, the queue outlives its producers.",
    reproducedBy: {
      file: "test/unit/operator/reconcile/demand/replicated-demand.test.ts",
      test: "a queue without a primary is not ready, and its jobs are unknown",
    },
  },
  {
    name: "filling",
    what: "The queue is nearly full.",
    says: { alert: "SpillwayQueueNearlyFull" },
    next: "Start more workers, or raise `queue.maxJobs` and `queue.maxBytes`, before it is full.",
    reproducedBy: "pods",
  },
  {
    name: "filling-with-keys",
    what: "Idempotency keys take 80 % of their room, or of a tenant's.",
    says: {
      status: ["KEYS_NEARLY_FULL", "new keys are refused"],
      alert: "SpillwayQueueNearlyFull",
    },
    next: "Shorten `retention.keys.maxAge`, or raise the annotation `spillway.dev/memory-limit`.",
    reproducedBy: roomWarnings,
  },
  {
    name: "filling-with-dead-jobs",
    what: "Dead jobs take 80 % of the queue's room, or of a tenant's.",
    says: {
      status: ["DEAD_JOBS_FILL_QUEUE", "Redrive or discard them"],
      alert: "SpillwayQueueNearlyFull",
    },
    next: "Run `spillway redrive -n NAMESPACE DEMAND --all`, or `spillway discard` with the same arguments.",
    reproducedBy: "folder",
  },
];

const resources: readonly Situation[] = [
  {
    name: "halted",
    what: "Somebody paused the Demand: `spec.paused` is true.",
    says: { condition: "Ready=True Paused", status: ["DEMAND_PAUSED", "is paused"] },
    next: "Set `spec.paused` to false to continue.",
    reproducedBy: "pods",
  },
  {
    name: "called-off",
    what: "A program, the console or `spillway pause` has paused the Demand. Its manifest does not show that.",
    says: { status: ["DEMAND_PAUSED", "is paused by a call"] },
    next: "`spillway status` says since when. Run `spillway resume -n NAMESPACE DEMAND` to continue.",
    reproducedBy: "folder",
  },
  {
    name: "left-alone",
    what: "An annotation tells the operator to ignore a resource, so changes have no effect.",
    says: { condition: "Accepted=Unknown Paused", status: ["CONDITION", "(Paused)"] },
    next: "Remove the annotation `spillway.dev/reconcile`.",
    reproducedBy: "pods",
  },
  {
    name: "unlike",
    what: "The Demand and the Capability have the same messages, but their contracts differ.",
    says: {
      condition: "Ready=False NoWorkers",
      status: ["INCOMPATIBLE", "does not match the Demand"],
    },
    next: "Give the field that the message names its old type, or a new field number.",
    reproducedBy: "pods",
  },
  {
    name: "undescribed",
    what: "The messages of the contract were not found where the spec says.",
    says: {
      condition: "Accepted=False ContractUnresolved",
      status: ["CONDITION", "(ContractUnresolved)"],
    },
    next: "Run `spillway contract FOLDER | kubectl apply -n NAMESPACE -f -`, and compare the names.",
    reproducedBy: "pods",
  },
  {
    name: "unscheduled",
    what: "A schedule has a wrong cron expression or time zone, or data that does not fit the contract. The Demand runs without it.",
    says: {
      condition: "Accepted=False ScheduleInvalid",
      status: ["CONDITION", "(ScheduleInvalid)"],
    },
    next: "Correct the field that the message names.",
    reproducedBy: "pods",
  },
  {
    name: "outgrown",
    what: "A stored spec breaks a newer rule, for example after an upgrade.",
    says: { condition: "Accepted=False SpecInvalid", status: ["CONDITION", "(SpecInvalid)"] },
    next: "Correct the fields that the message names.",
    reproducedBy: "pods",
  },
  {
    name: "unselected",
    what: "The selector matches no pod.",
    says: { condition: "Ready=False NoPods", status: ["CONDITION", "matches the selector"] },
    next: "Compare `spec.selector` with `kubectl get pods --show-labels`.",
    reproducedBy: "pods",
  },
  {
    name: "bare",
    what: "The selected pods have no sidecar.",
    says: { condition: "Ready=False NoPods", status: ["CONDITION", "No pod that has a sidecar"] },
    next: 'Label the namespace `spillway.dev/inject: "true"` and create the pods again.',
    reproducedBy: "pods",
  },
  {
    name: "unplaced",
    what: "The selected pods do not start.",
    says: {
      condition: "Ready=False ConfigNotApplied",
      status: ["POD_NOT_RUNNING", "is Pending"],
    },
    next: "`kubectl describe pod POD` shows what it waits for: a node, an image or a volume.",
    reproducedBy: "pods",
  },
  {
    name: "silent",
    what: "Sidecars have stopped reporting.",
    says: { condition: "Ready=False ReportsStale" },
    next: "Look at the pods that the message names, and at the network between them and the operator.",
    reproducedBy: {
      file: "test/cluster/story.test.ts",
      test: "Ready becomes False when the last worker or the last queue sidecar is killed",
    },
  },
];

const scaling: readonly Situation[] = [
  {
    name: "targetless",
    what: "The target that the Capability should scale does not exist, so no worker is started.",
    says: {
      condition: "Degraded=True ScaleTargetNotFound",
      status: ["CONDITION", "(ScaleTargetNotFound)"],
    },
    next: "Correct `scale.targetRef`, or create the target in this namespace.",
    reproducedBy: "pods",
  },
  {
    name: "forbidden",
    what: "The operator may not scale the target.",
    says: {
      condition: "Degraded=True ScaleTargetForbidden",
      status: ["CONDITION", "(ScaleTargetForbidden)"],
    },
    next: "Give the operator the permission that the message names. It never scales anything in `kube-system` or in its own namespace.",
    reproducedBy: "pods",
  },
  {
    name: "second-scaler",
    what: "Another Capability already scales the same target, or scales workers for the same contract.",
    says: {
      condition: "Degraded=True RouteAlreadyScaled",
      status: ["CONDITION", "(RouteAlreadyScaled)"],
    },
    next: "Remove `scale` from one of them.",
    reproducedBy: "pods",
  },
  {
    name: "scaling-limited",
    what: "Jobs wait, and the target is not scaled up, because more workers would get none.",
    says: { condition: "Progressing=False ScalingLimited" },
    next: "Raise `maxProviders` of the Demand. If the jobs share few ordering keys, use more keys. If `maxRunning` or `rateLimit` holds them back, raise that limit, or accept the wait.",
    reproducedBy: {
      file: "test/unit/operator/reconcile/scaling/capability.test.ts",
      test: "grows only to the queues' maxProviders, and reports ScalingLimited",
    },
  },
  {
    name: "unheard",
    what: "The target is not scaled down, because a queue has not reported yet.",
    says: { condition: "Progressing=True ReportsMissing" },
    next: "Look at the pods that the message names. They cannot reach the operator.",
    reproducedBy: {
      file: "test/cluster/controllers.test.ts",
      test: "is not scaled down while a queue of its route has not reported",
    },
  },
];

/** The rows, the most frequent first. */
export const workSituations: readonly Situation[] = [
  ...applications,
  ...attempts,
  ...resources,
  ...scaling,
];

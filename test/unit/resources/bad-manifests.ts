/**
 * Invalid manifests, each with the error messages of `spillway up` and of `kubectl apply`.
 * test/unit checks the first against the schema, and test/cluster checks the second against a real
 * API server.
 */
import type { DefinedKind } from "../../../resources/index.ts";
import { type Json, manifestOf } from "../../support/manifests.ts";

/** A manifest with exactly one mistake. */
export interface BadManifest {
  /** What is wrong, a noun. */
  readonly name: string;
  /** Makes it wrong. */
  readonly change: (manifest: Json) => unknown;
  /** The message of `spillway up`, after the file, line and column. */
  readonly up: string;
  /** The first cause that the API server reports after `The Demand "NAME" is invalid:`. */
  readonly server: string;
}

/** @returns the refused manifest. */
export function badManifest(kind: DefinedKind, { change }: BadManifest): Json {
  return manifestOf[kind]((it) => void change(it));
}

function useSqs(manifest: Json, fields: object): void {
  Object.assign(manifest.spec, { contract: { sqs: "celery" }, ...fields });
}

const nightly = { name: "nightly", cron: "30 2 * * *" };
const addStore =
  "is missing. Add `store: Memory` or `store: Postgres`. With Memory, the queue is in two sidecars, and is lost if both crash. With Postgres, jobs are rows in your database, and outlive all pods.";

const demands: readonly BadManifest[] = [
  {
    name: "an unknown field that looks like a known one",
    change: (it) => (it.spec.maxProvider = 3),
    up: "spec.maxProvider is not a known field (allowed: store, contract, selector, desiredProviders, maxProviders, lease, retry, queue, deadLetter, retention, maxRunning, rateLimit, schedules, paused). Write maxProviders.",
    server: 'strict decoding error: unknown field "spec.maxProvider"',
  },
  {
    name: "an unknown field",
    change: (it) => (it.spec.lease = { colour: 1 }),
    up: "spec.lease.colour is not a known field (allowed: duration, maxRuntime, progressTimeout). Remove it, or write one of the known fields.",
    server: 'strict decoding error: unknown field "spec.lease.colour"',
  },
  {
    name: "a number above its bound",
    change: (it) => (it.spec.maxProviders = 2000),
    up: "spec.maxProviders is out of range (it is 2000). Write a whole number from 1 to 1000.",
    server:
      "spec.maxProviders: Invalid value: 2000: spec.maxProviders in body should be less than or equal to 1000",
  },
  {
    name: "a number below its bound",
    change: (it) => (it.spec.desiredProviders = 0),
    up: "spec.desiredProviders is out of range (it is 0). Write a whole number from 1 to 1000.",
    server:
      "spec.desiredProviders: Invalid value: 0: spec.desiredProviders in body should be greater than or equal to 1",
  },
  {
    name: "a percentage above 100",
    change: (it) => (it.spec.maxRunning = { perTenant: "120%" }),
    up: 'spec.maxRunning.perTenant is not an allowed value (it is "120%"). Write a whole number from 1 to 1000000, or a percentage from 1% to 100%.',
    server:
      'spec.maxRunning.perTenant: Invalid value: "120%": is not an allowed value. Write a whole number from 1 to 1000000, or a percentage from 1% to 100%.',
  },
  {
    name: "a percentage with an sqs contract",
    change: (it) => useSqs(it, { maxRunning: { perTenant: "80%" } }),
    up: 'spec.maxRunning.perTenant cannot be a percentage with an sqs contract (it is "80%"). Write a number of jobs, because only your job framework knows its slots.',
    server:
      "spec.maxRunning.perTenant: Invalid value: cannot be a percentage with an sqs contract. Write a number of jobs, because only your job framework knows its slots.",
  },
  {
    name: "a Demand without a store",
    change: (it) => delete it.spec.store,
    up: `spec.store ${addStore}`,
    server: `spec.store: Invalid value: ${addStore}`,
  },
  {
    name: "desiredProviders above maxProviders",
    change: (it) => Object.assign(it.spec, { desiredProviders: 6, maxProviders: 5 }),
    up: "spec.desiredProviders is above maxProviders (it is 6; allowed: at most 5). Lower desiredProviders or raise maxProviders.",
    server:
      "spec.desiredProviders: Invalid value: is above maxProviders. Lower desiredProviders or raise maxProviders.",
  },
  {
    name: "a fraction where a whole number is needed",
    change: (it) => (it.spec.retry = { maxAttempts: 2.5 }),
    up: "spec.retry.maxAttempts is not a whole number (it is 2.5). Write a whole number.",
    server:
      'spec.retry.maxAttempts: Invalid value: "float64": spec.retry.maxAttempts in body must be of type int32: "float64"',
  },
  {
    name: "a duration without a unit",
    change: (it) => (it.spec.lease = { duration: 10 }),
    up: "spec.lease.duration is not a duration (it is 10; allowed: a duration such as 250ms, 5s or 1h30m). Add the unit, for example 10s.",
    server:
      'spec.lease.duration: Invalid value: "integer": spec.lease.duration in body must be of type string: "integer"',
  },
  {
    name: "a malformed duration",
    change: (it) => (it.spec.lease = { duration: "5 s" }),
    up: 'spec.lease.duration is malformed (it is "5 s"). Write a duration such as 250ms, 5s or 1h30m.',
    server:
      'spec.lease.duration: Invalid value: "5 s": is malformed. Write a duration such as 250ms, 5s or 1h30m.',
  },
  {
    name: "a duration out of range",
    change: (it) => (it.spec.lease = { duration: "2h" }),
    up: 'spec.lease.duration is out of range (it is "2h"). Write a duration from 1s to 1h.',
    server:
      'spec.lease.duration: Invalid value: "2h": is out of range. Write a duration from 1s to 1h.',
  },
  {
    name: "a duration with very many digits",
    change: (it) => (it.spec.lease = { duration: "999999999h" }),
    up: 'spec.lease.duration is out of range (it is "999999999h"). Write a duration from 1s to 1h.',
    server:
      "spec.lease.duration: Invalid value: \"string\": type conversion error from 'string' to 'google.protobuf.Duration' evaluating rule: is out of range. Write a duration from 1s to 1h.",
  },
  {
    name: "a first delay above the longest one",
    change: (it) => (it.spec.retry = { backoff: { initial: "2m", max: "1m" } }),
    up: 'spec.retry.backoff.initial is above max (it is "2m"; allowed: at most 1m). Lower initial or raise max.',
    server: "spec.retry.backoff.initial: Invalid value: is above max. Lower initial or raise max.",
  },
  {
    name: "a longest delay below the default first one",
    change: (it) => (it.spec.retry = { backoff: { max: "100ms" } }),
    up: 'spec.retry.backoff.initial is above max (it is "200ms"; allowed: at most 100ms). Lower initial or raise max.',
    server: "spec.retry.backoff.initial: Invalid value: is above max. Lower initial or raise max.",
  },
  {
    name: "a backoff factor below 1",
    change: (it) => (it.spec.retry = { backoff: { factor: 0.5 } }),
    up: "spec.retry.backoff.factor is out of range (it is 0.5). Write a number from 1 to 10.",
    server:
      "spec.retry.backoff.factor: Invalid value: 0.5: spec.retry.backoff.factor in body should be greater than or equal to 1",
  },
  {
    name: "a progress timeout above the run time",
    change: (it) => (it.spec.lease = { progressTimeout: "1h", maxRuntime: "10m" }),
    up: 'spec.lease.progressTimeout is above maxRuntime (it is "1h"; allowed: at most 10m). Lower progressTimeout or raise maxRuntime.',
    server:
      "spec.lease.progressTimeout: Invalid value: is above maxRuntime. Lower progressTimeout or raise maxRuntime.",
  },
  {
    name: "an amount of bytes that is a number",
    change: (it) => (it.spec.queue = { maxBytes: 1048576 }),
    up: 'spec.queue.maxBytes is not a string (it is 1048576; allowed: an amount of bytes such as 64Ki, 256Mi or "1048576"). Put it in quotes.',
    server:
      'spec.queue.maxBytes: Invalid value: "integer": spec.queue.maxBytes in body must be of type string: "integer"',
  },
  {
    name: "a malformed amount of bytes",
    change: (it) => (it.spec.queue = { maxBytes: "64 MB" }),
    up: 'spec.queue.maxBytes is malformed (it is "64 MB"). Write an amount of bytes such as 64Ki, 256Mi or "1048576".',
    server:
      'spec.queue.maxBytes: Invalid value: "64 MB": is malformed. Write an amount of bytes such as 64Ki, 256Mi or "1048576".',
  },
  {
    name: "an amount of bytes out of range",
    change: (it) => (it.spec.queue = { maxBytes: "17Gi" }),
    up: 'spec.queue.maxBytes is out of range (it is "17Gi"). Write an amount of bytes from 1Ki to 16Gi.',
    server:
      'spec.queue.maxBytes: Invalid value: "17Gi": is out of range. Write an amount of bytes from 1Ki to 16Gi.',
  },
  {
    name: "a word that is not allowed",
    change: (it) => (it.spec.queue = { overflow: "wait" }),
    up: 'spec.queue.overflow is not an allowed value (it is "wait"). Write Refuse or Wait.',
    server: 'spec.queue.overflow: Unsupported value: "wait": supported values: "Refuse", "Wait"',
  },
  {
    name: "a string instead of true or false",
    change: (it) => (it.spec.paused = "yes"),
    up: 'spec.paused is not true or false (it is "yes"). Write true or false.',
    server:
      'spec.paused: Invalid value: "string": spec.paused in body must be of type boolean: "string"',
  },
  {
    name: "an empty selector",
    change: (it) => (it.spec.selector = {}),
    up: "spec.selector is empty, so it would select every pod. Add labels of your pods, for example `matchLabels: { app: web }`.",
    server:
      "spec.selector: Invalid value: is empty, so it would select every pod. Add labels of your pods, for example `matchLabels: { app: web }`.",
  },
  {
    name: "a selector without labels",
    change: (it) => (it.spec.selector = { matchLabels: {} }),
    up: "spec.selector is empty, so it would select every pod. Add labels of your pods, for example `matchLabels: { app: web }`.",
    server:
      "spec.selector: Invalid value: is empty, so it would select every pod. Add labels of your pods, for example `matchLabels: { app: web }`.",
  },
  {
    name: "values with an operator that takes none",
    change: (it) =>
      (it.spec.selector = { matchExpressions: [{ key: "a", operator: "Exists", values: ["b"] }] }),
    up: "spec.selector.matchExpressions[0].values does not match the operator. Write values with In and NotIn. Leave them out with Exists and DoesNotExist.",
    server:
      "spec.selector.matchExpressions[0].values: Invalid value: does not match the operator. Write values with In and NotIn. Leave them out with Exists and DoesNotExist.",
  },
  {
    name: "an operator without values",
    change: (it) => (it.spec.selector = { matchExpressions: [{ key: "a", operator: "In" }] }),
    up: "spec.selector.matchExpressions[0].values does not match the operator. Write values with In and NotIn. Leave them out with Exists and DoesNotExist.",
    server:
      "spec.selector.matchExpressions[0].values: Invalid value: does not match the operator. Write values with In and NotIn. Leave them out with Exists and DoesNotExist.",
  },
  {
    name: "an invalid label key",
    change: (it) => (it.spec.selector = { matchLabels: { "-app": "web" } }),
    up: "spec.selector.matchLabels.-app has an invalid name (allowed: a label's key such as app or example.com/tier). Rename it.",
    server:
      "spec.selector.matchLabels: Invalid value: has an invalid name (allowed: a label's key such as app or example.com/tier). Rename it.",
  },
  {
    name: "an invalid label value",
    change: (it) => (it.spec.selector = { matchLabels: { app: "my web" } }),
    up: 'spec.selector.matchLabels.app is malformed (it is "my web"). Write a label\'s value such as web: at most 63 letters, digits, dots, hyphens and underscores.',
    server:
      'spec.selector.matchLabels[app]: Invalid value: "my web": is malformed. Write a label\'s value such as web: at most 63 letters, digits, dots, hyphens and underscores.',
  },
  {
    name: "a label value that YAML reads as a number",
    change: (it) => (it.spec.selector = { matchLabels: { tier: 3 } }),
    up: "spec.selector.matchLabels.tier is not a string (it is 3). Put it in quotes.",
    server:
      'spec.selector.matchLabels.tier: Invalid value: "integer": spec.selector.matchLabels.tier in body must be of type string: "integer"',
  },
  {
    name: "too many labels",
    change: (it) =>
      (it.spec.selector = {
        matchLabels: Object.fromEntries(
          Array.from({ length: 17 }, (_, index) => [`l${index}`, "x"]),
        ),
      }),
    up: "spec.selector.matchLabels has too many entries. Keep 16 labels or fewer.",
    server: "spec.selector.matchLabels: Too many: 17: must have at most 16 items",
  },
  {
    name: "an empty contract",
    change: (it) => (it.spec.contract = {}),
    up: "spec.contract must have either json, or sqs, or request, response and schema. Write only `json: NAME` for JSON values, only `sqs: NAME` for a job framework, or only the other three for protobuf messages.",
    server:
      "spec.contract: Invalid value: must have either json, or sqs, or request, response and schema. Write only `json: NAME` for JSON values, only `sqs: NAME` for a job framework, or only the other three for protobuf messages.",
  },
  {
    name: "a contract with json and messages",
    change: (it) => (it.spec.contract.json = "thumbnail"),
    up: "spec.contract must have either json, or sqs, or request, response and schema. Write only `json: NAME` for JSON values, only `sqs: NAME` for a job framework, or only the other three for protobuf messages.",
    server:
      "spec.contract: Invalid value: must have either json, or sqs, or request, response and schema. Write only `json: NAME` for JSON values, only `sqs: NAME` for a job framework, or only the other three for protobuf messages.",
  },
  {
    name: "an invalid name of a JSON contract",
    change: (it) => (it.spec.contract = { json: "welcome mail" }),
    up: 'spec.contract.json is malformed (it is "welcome mail"). Write a name of letters, digits, dots, hyphens and underscores, such as welcome-mail.',
    server:
      'spec.contract.json: Invalid value: "welcome mail": is malformed. Write a name of letters, digits, dots, hyphens and underscores, such as welcome-mail.',
  },
  {
    name: "a protobuf contract without its response",
    change: (it) => delete it.spec.contract.response,
    up: "spec.contract.response is missing. Add `response: words.v1.Count`, with the full name of your message.",
    server:
      "spec.contract.response: Invalid value: is missing. Add `response: words.v1.Count`, with the full name of your message.",
  },
  {
    name: "a contract with an empty schema",
    change: (it) => (it.spec.contract.schema = {}),
    up: "spec.contract.schema must have either configMapRef or descriptorSet. Write one of the two.",
    server:
      "spec.contract.schema: Invalid value: must have either configMapRef or descriptorSet. Write one of the two.",
  },
  {
    name: "a contract with both schemas",
    change: (it) => (it.spec.contract.schema.descriptorSet = "AAAA"),
    up: "spec.contract.schema must have either configMapRef or descriptorSet. Write one of the two.",
    server:
      "spec.contract.schema: Invalid value: must have either configMapRef or descriptorSet. Write one of the two.",
  },
  {
    name: "a descriptor set that is not base64",
    change: (it) => (it.spec.contract.schema = { descriptorSet: "*" }),
    up: 'spec.contract.schema.descriptorSet is malformed (it is "*"). Write bytes in base64.',
    server:
      'spec.contract.schema.descriptorSet: Invalid value: "*": is malformed. Write bytes in base64.',
  },
  {
    name: "an invalid name of a ConfigMap",
    change: (it) => (it.spec.contract.schema.configMapRef.name = "My Map"),
    up: 'spec.contract.schema.configMapRef.name is malformed (it is "My Map"). Write a name of a to z, 0 to 9, hyphens and dots, such as my-images.',
    server:
      'spec.contract.schema.configMapRef.name: Invalid value: "My Map": is malformed. Write a name of a to z, 0 to 9, hyphens and dots, such as my-images.',
  },
  {
    name: "an invalid key of a ConfigMap",
    change: (it) => (it.spec.contract.schema.configMapRef.key = "a/b"),
    up: 'spec.contract.schema.configMapRef.key is malformed (it is "a/b"). Write a key of letters, digits, dots, hyphens and underscores, such as images.binpb.',
    server:
      'spec.contract.schema.configMapRef.key: Invalid value: "a/b": is malformed. Write a key of letters, digits, dots, hyphens and underscores, such as images.binpb.',
  },
  {
    name: "a missing selector",
    change: (it) => delete it.spec.selector,
    up: "spec.selector is missing. Add `selector: { matchLabels: { app: web } }`, with labels of your pods.",
    server: "spec.selector: Required value",
  },
  {
    name: "a missing spec",
    change: (it) => delete it.spec,
    up: "spec is missing. Add it, with a `store` and a `selector`.",
    server: "spec: Required value",
  },
  {
    name: "an invalid message name",
    change: (it) => (it.spec.contract.request = "images/ThumbnailRequest"),
    up: 'spec.contract.request is malformed (it is "images/ThumbnailRequest"). Write a full message name such as images.v1.ThumbnailRequest.',
    server:
      'spec.contract.request: Invalid value: "images/ThumbnailRequest": is malformed. Write a full message name such as images.v1.ThumbnailRequest.',
  },
  {
    name: "a message name that is too long",
    change: (it) => (it.spec.contract.request = "a".repeat(256)),
    up: 'spec.contract.request is too long (it is "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa…). Write at most 255 characters.',
    server: "spec.contract.request: Too long: may not be more than 255 bytes",
  },
  {
    name: "an invalid name",
    change: (it) => (it.metadata.name = "thumb.nails"),
    up: 'metadata.name is malformed (it is "thumb.nails"). Write a name of a to z, 0 to 9 and hyphens, such as my-images.',
    server:
      "metadata.name: Invalid value: \"thumb.nails\": metadata.name in body should match '^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'",
  },
  {
    name: "a name that is too long",
    change: (it) => (it.metadata.name = "a".repeat(64)),
    up: 'metadata.name is too long (it is "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa…). Write 1 to 63 characters.',
    server: "metadata.name: Too long: may not be more than 63 bytes",
  },
  {
    name: "a rate limit of 0",
    change: (it) => Object.assign(it.spec, { rateLimit: { demand: { perSecond: 0 } } }),
    up: "spec.rateLimit.demand.perSecond is out of range (it is 0). Write a number from 0.001 to 1000000.",
    server:
      "spec.rateLimit.demand.perSecond: Invalid value: 0: is out of range. Write a number from 0.001 to 1000000.",
  },
  {
    name: "two schedules with one name",
    change: (it) => Object.assign(it.spec, { schedules: [nightly, nightly] }),
    up: "spec.schedules has a name twice. Give each its own name.",
    server: "spec.schedules: Invalid value: has a name twice. Give each its own name.",
  },
  {
    name: "a scheduled request that is not in quotes",
    change: (it) => Object.assign(it.spec, { schedules: [{ ...nightly, request: {} }] }),
    up: "spec.schedules[0].request is not a string. Put it in quotes.",
    server:
      'spec.schedules[0].request: Invalid value: "object": spec.schedules[0].request in body must be of type string: "object"',
  },
  {
    name: "a list instead of an object",
    change: (it) => (it.spec.retry = []),
    up: "spec.retry is not an object. Write its fields below it, as `name: value`.",
    server:
      'spec.retry: Invalid value: "array": spec.retry in body must be of type object: "array"',
  },
  {
    name: "an unknown field in the metadata",
    change: (it) => (it.metadata.lables = {}),
    up: "metadata.lables is not a known field (allowed: name, namespace, labels, annotations, creationTimestamp, deletionGracePeriodSeconds, deletionTimestamp, finalizers, generateName, generation, managedFields, ownerReferences, resourceVersion, selfLink, uid). Write labels.",
    server: 'strict decoding error: unknown field "metadata.lables"',
  },
  {
    name: "an unknown field beside the spec",
    change: (it) => (it.specs = {}),
    up: "specs is not a known field (allowed: apiVersion, kind, metadata, spec, status). Write spec.",
    server: 'strict decoding error: unknown field "specs"',
  },
  {
    name: "an unknown field in the status",
    change: (it) => (it.status = { colour: 1 }),
    up: "status.colour is not a known field (allowed: observedGeneration, selectedPods, term, jobs, oldestReadySince, connectedWorkers, workerDeficit, losses, conditions). Remove it, or write one of the known fields.",
    server: 'strict decoding error: unknown field "status.colour"',
  },
  {
    name: "an unknown version of the API",
    change: (it) => (it.apiVersion = "spillway.dev/v1"),
    up: 'apiVersion is not an allowed value (it is "spillway.dev/v1"). Write spillway.dev/v1alpha1.',
    server: 'no matches for kind "Demand" in version "spillway.dev/v1"',
  },
  {
    name: "an invalid label of the Demand itself",
    change: (it) => (it.metadata.labels = { team: "my images" }),
    up: 'metadata.labels.team is malformed (it is "my images"). Write a label\'s value such as web: at most 63 letters, digits, dots, hyphens and underscores.',
    server:
      "metadata.labels: Invalid value: \"my images\": a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyValue',  or 'my_value',  or '12345', regex used for validation is '(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?')",
  },
  {
    name: "a null in a list",
    change: (it) => (it.spec.selector.matchExpressions = [null]),
    up: "spec.selector.matchExpressions[0] is not an object (it is null). Write its fields below it, as `name: value`.",
    server:
      'spec.selector.matchExpressions[0]: Invalid value: "null": spec.selector.matchExpressions[0] in body must be of type object: "null"',
  },
];

/** A scale that is valid but for the fields given here. */
function scale(over: Json): Json {
  return { targetRef: { kind: "Deployment", name: "worker" }, maxReplicas: 5, ...over };
}

const capabilities: readonly BadManifest[] = [
  {
    name: "a concurrency of 0",
    change: (it) => (it.spec.concurrency = 0),
    up: "spec.concurrency is out of range (it is 0). Write a whole number from 1 to 1000.",
    server:
      "spec.concurrency: Invalid value: 0: spec.concurrency in body should be greater than or equal to 1",
  },
  {
    name: "an invalid port",
    change: (it) => (it.spec.deliver = { port: 70000 }),
    up: "spec.deliver.port is out of range (it is 70000). Write a whole number from 1 to 65535.",
    server:
      "spec.deliver.port: Invalid value: 70000: spec.deliver.port in body should be less than or equal to 65535",
  },
  {
    name: "an SQS queue without a visibility timeout",
    change: (it) => useSqs(it, {}),
    up: "spec.visibilityTimeout is missing, but an sqs contract needs it. Write a time that no job exceeds, such as 30m for Celery.",
    server:
      "spec.visibilityTimeout: Invalid value: is missing, but an sqs contract needs it. Write a time that no job exceeds, such as 30m for Celery.",
  },
  {
    name: "a visibility timeout without an SQS queue",
    change: (it) => (it.spec.visibilityTimeout = "30s"),
    up: 'spec.visibilityTimeout is only for an sqs contract (it is "30s"). Remove it. The Demand\'s lease.maxRuntime limits an attempt.',
    server:
      "spec.visibilityTimeout: Invalid value: is only for an sqs contract. Remove it. The Demand's lease.maxRuntime limits an attempt.",
  },
  {
    name: "an SQS queue with concurrency",
    change: (it) => useSqs(it, { visibilityTimeout: "30s", concurrency: 1 }),
    up: "spec.concurrency has no effect with an sqs contract (it is 1). Remove it, and set the concurrency in your job framework.",
    server:
      "spec.concurrency: Invalid value: has no effect with an sqs contract. Remove it, and set the concurrency in your job framework.",
  },
  {
    name: "an SQS queue with push delivery",
    change: (it) => useSqs(it, { visibilityTimeout: "30s", deliver: { port: 80 } }),
    up: "spec.deliver does not work with an sqs contract. Remove it. Your job framework receives the jobs itself.",
    server:
      "spec.deliver: Invalid value: does not work with an sqs contract. Remove it. Your job framework receives the jobs itself.",
  },
  {
    name: "a path without a slash",
    change: (it) => (it.spec.deliver = { port: 80, path: "work" }),
    up: 'spec.deliver.path is malformed (it is "work"). Write a path that begins with a slash, such as /work.',
    server:
      'spec.deliver.path: Invalid value: "work": is malformed. Write a path that begins with a slash, such as /work.',
  },
  {
    name: "minReplicas above maxReplicas",
    change: (it) => (it.spec.scale = scale({ minReplicas: 6 })),
    up: "spec.scale.minReplicas is above maxReplicas (it is 6; allowed: at most 5). Lower minReplicas or raise maxReplicas.",
    server:
      "spec.scale.minReplicas: Invalid value: is above maxReplicas. Lower minReplicas or raise maxReplicas.",
  },
  {
    name: "a scale without maxReplicas",
    change: (it) => (it.spec.scale = scale({ maxReplicas: undefined })),
    up: "spec.scale.maxReplicas is missing. Add `maxReplicas: 10`, or another bound.",
    server: "spec.scale.maxReplicas: Required value",
  },
  {
    name: "a target of an unsupported kind",
    change: (it) => (it.spec.scale = scale({ targetRef: { kind: "DaemonSet", name: "worker" } })),
    up: 'spec.scale.targetRef.kind is not an allowed value (it is "DaemonSet"). Write Deployment or StatefulSet.',
    server:
      'spec.scale.targetRef.kind: Unsupported value: "DaemonSet": supported values: "Deployment", "StatefulSet"',
  },
  {
    name: "a target of another API version",
    change: (it) =>
      (it.spec.scale = scale({
        targetRef: { apiVersion: "apps/v2", kind: "Deployment", name: "worker" },
      })),
    up: 'spec.scale.targetRef.apiVersion is not an allowed value (it is "apps/v2"). Write apps/v1.',
    server:
      'spec.scale.targetRef.apiVersion: Unsupported value: "apps/v2": supported values: "apps/v1"',
  },
  {
    name: "an invalid name of a target",
    change: (it) => (it.spec.scale = scale({ targetRef: { kind: "Deployment", name: "Worker" } })),
    up: 'spec.scale.targetRef.name is malformed (it is "Worker"). Write a name of a to z, 0 to 9, hyphens and dots, such as my-images.',
    server:
      'spec.scale.targetRef.name: Invalid value: "Worker": is malformed. Write a name of a to z, 0 to 9, hyphens and dots, such as my-images.',
  },
  {
    name: "an idle time out of range",
    change: (it) => (it.spec.scale = scale({ idleAfter: "48h" })),
    up: 'spec.scale.idleAfter is out of range (it is "48h"). Write a duration from 1s to 24h.',
    server:
      'spec.scale.idleAfter: Invalid value: "48h": is out of range. Write a duration from 1s to 24h.',
  },
];

const sessionTiers: readonly BadManifest[] = [
  {
    name: "an idle time above the absolute one",
    change: (it) => (it.spec.ttl = { idle: "25h", absolute: "24h" }),
    up: 'spec.ttl.idle is above absolute (it is "25h"; allowed: at most 24h). Lower idle or raise absolute.',
    server: "spec.ttl.idle: Invalid value: is above absolute. Lower idle or raise absolute.",
  },
  ...[
    {
      name: "relief pods with a system priority",
      pods: { priorityClassName: "system-node-critical" },
      up: `spec.relief.pods.priorityClassName is reserved for the cluster's own pods (it is "system-node-critical"). Name a PriorityClass that does not begin with system-.`,
      server: `spec.relief.pods.priorityClassName: Invalid value: "system-node-critical": is reserved for the cluster's own pods. Name a PriorityClass that does not begin with system-.`,
    },
    {
      name: "relief pods with a label of the operator",
      pods: { labels: { "spillway.dev/relay": "carts" } },
      up: "spec.relief.pods has a label or an annotation of spillway.dev/. Remove it. Only the operator sets those.",
      server:
        "spec.relief.pods: Invalid value: has a label or an annotation of spillway.dev/. Remove it. Only the operator sets those.",
    },
    {
      name: "relief pods that request more than their limit",
      pods: { resources: { requests: { cpu: "0.5" }, limits: { cpu: "499m" } } },
      up: "spec.relief.pods.resources requests more cpu than its limit. Lower requests.cpu or raise limits.cpu.",
      server:
        "spec.relief.pods.resources: Invalid value: requests more cpu than its limit. Lower requests.cpu or raise limits.cpu.",
    },
    {
      name: "relief pods whose memory limit has no room for their sessions",
      pods: { resources: { limits: { memory: "191Mi" } } },
      up: "spec.relief has a memory limit at which its pods would be killed when they fill up. Raise pods.resources.limits.memory to expansion.memory plus 128Mi or more, or lower expansion.memory.",
      server:
        "spec.relief: Invalid value: has a memory limit at which its pods would be killed when they fill up. Raise pods.resources.limits.memory to expansion.memory plus 128Mi or more, or lower expansion.memory.",
    },
    {
      name: "a toleration with a value that it would ignore",
      pods: { tolerations: [{ key: "pool", operator: "Exists", value: "a" }] },
      up: "spec.relief.pods.tolerations[0] has a value and the operator Exists. Remove the value, or write the operator Equal.",
      server:
        "spec.relief.pods.tolerations[0]: Invalid value: has a value and the operator Exists. Remove the value, or write the operator Equal.",
    },
  ].map(
    ({ pods, ...bad }): BadManifest => ({ ...bad, change: (it) => (it.spec.relief = { pods }) }),
  ),
  ...["relief", "relay", "redis"].map((field) => {
    const says = `has both perPod and ${field}, but ${field} is for sessions that pods share. Write only one of them.`;
    return {
      name: `perPod with ${field}`,
      change: (it: Json) => Object.assign(it.spec, { perPod: true, [field]: {} }),
      up: `spec ${says}`,
      server: `spec: Invalid value: ${says}`,
    };
  }),
  ...[
    {
      name: "redis with a Valkey",
      relief: { valkey: { address: "valkey://valkey.data:6379" } },
      says: "has both redis and relief.valkey, but Redis commands only find sessions that the relief pods store. Write only one of them.",
    },
    {
      name: "redis with a gateway",
      relief: { gateway: { url: "http://sign-in.accounts/session" } },
      says: "has both redis and relief.gateway, but Redis commands only find sessions that the relief pods store. Write only one of them.",
    },
  ].map(
    ({ name, relief, says }): BadManifest => ({
      name,
      change: (it) => Object.assign(it.spec, { redis: {} }, relief && { relief }),
      up: `spec ${says}`,
      server: `spec: Invalid value: ${says}`,
    }),
  ),
  {
    name: "a privileged port for redis",
    change: (it) => Object.assign(it.spec, { relief: {}, redis: { port: 379 } }),
    up: "spec.redis.port is a privileged port (it is 379). Write a port from 1024 to 65535, or 0 for none.",
    server:
      "spec.redis.port: Invalid value: 379: is a privileged port. Write a port from 1024 to 65535, or 0 for none.",
  },
  {
    name: "a tag with a pattern for a path",
    change: (it) => Object.assign(it.spec, { relief: {}, redis: { tags: ["$..user"] } }),
    up: 'spec.redis.tags[0] is malformed (it is "$..user"). Write a path such as $.user or $.passport.user, or the name of a hash field.',
    server:
      'spec.redis.tags[0]: Invalid value: "$..user": is malformed. Write a path such as $.user or $.passport.user, or the name of a hash field.',
  },
  ...[
    {
      name: "indexes without redis",
      redis: undefined,
      fields: [{ name: "a", path: "a" }],
      at: "spec",
      says: "has indexes without redis, but only a tier with redis can be searched. Remove indexes, or create the SessionTier with redis: {}.",
    },
    {
      name: "an index with a field twice",
      redis: {},
      fields: ["a", "b"].map((path) => ({ name: "a", path })),
      at: "spec.indexes[0].fields",
      says: "has a name twice. Give each its own name.",
    },
    {
      name: "an index of both JSON and hashes",
      redis: {},
      fields: ["a", "$.a"].map((path, at) => ({ name: `f${at}`, path })),
      at: "spec.indexes[0].fields",
      says: "has both JSON paths and hash fields. Make one index for strings that hold JSON, and another for hashes.",
    },
    {
      name: "a vector without dimensions",
      redis: {},
      fields: [{ name: "a", path: "a", type: "Vector" }],
      at: "spec.indexes[0].fields[0]",
      says: "is a Vector without dimensions. Add dimensions.",
    },
  ].map(
    ({ name, redis, fields, at, says }): BadManifest => ({
      name,
      change: (it) =>
        Object.assign(
          it.spec,
          { relief: {}, indexes: [{ name: "all", fields }] },
          redis && { redis },
        ),
      up: `${at} ${says}`,
      server: `${at}: Invalid value: ${says}`,
    }),
  ),
  {
    name: "a table without entries",
    change: (it) => (it.spec.table = { entryCount: 0 }),
    up: "spec.table.entryCount is out of range (it is 0). Write a whole number from 1 to 67108864.",
    server:
      "spec.table.entryCount: Invalid value: 0: spec.table.entryCount in body should be greater than or equal to 1",
  },
  {
    name: "entries that are too small",
    change: (it) => (it.spec.table = { entrySizeBytes: 32 }),
    up: "spec.table.entrySizeBytes is out of range (it is 32). Write a whole number from 64 to 1048576.",
    server:
      "spec.table.entrySizeBytes: Invalid value: 32: spec.table.entrySizeBytes in body should be greater than or equal to 64",
  },
  {
    name: "a hash seed without quotes",
    change: (it) => (it.spec.table = { hashSeed: 1234567890123456 }),
    up: "spec.table.hashSeed is not a string (it is 1234567890123456). Put it in quotes.",
    server:
      'spec.table.hashSeed: Invalid value: "integer": spec.table.hashSeed in body must be of type string: "integer"',
  },
  {
    name: "a hash seed that is too short",
    change: (it) => (it.spec.table = { hashSeed: "5f3a" }),
    up: 'spec.table.hashSeed is malformed (it is "5f3a"). Write 16 hex digits such as 5f3a09c2d41b7e86.',
    server:
      'spec.table.hashSeed: Invalid value: "5f3a": is malformed. Write 16 hex digits such as 5f3a09c2d41b7e86.',
  },
  {
    name: "an empty selector",
    change: (it) => (it.spec.front.selector = {}),
    up: "spec.front.selector is empty, so it would select every pod. Add labels of your pods, for example `matchLabels: { app: web }`.",
    server:
      "spec.front.selector: Invalid value: is empty, so it would select every pod. Add labels of your pods, for example `matchLabels: { app: web }`.",
  },
  {
    name: "a missing front",
    change: (it) => delete it.spec.front,
    up: "spec.front is missing. Add `front: { selector: { matchLabels: { app: web } } }`, with labels of your pods.",
    server: "spec.front: Required value",
  },
];

/** Refused manifests by kind. */
export const badManifests: Readonly<Record<DefinedKind, readonly BadManifest[]>> = {
  Demand: demands,
  Capability: capabilities,
  SessionTier: sessionTiers,
};

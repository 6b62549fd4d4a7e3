version: v2
clean: true
plugins:
  - local: [node, ../node_modules/@bufbuild/protoc-gen-es/bin/protoc-gen-es]
    out: gen
    opt: [target=ts, import_extension=ts, erasable_syntax=true]
  # The messages that every job or session causes: runtime/protobuf/codec.ts.
  - local: [node, ../tools/protoc-gen-codec.ts]
    out: gen
    strategy: all
    opt:
      - spillway.app.v1.ProduceRequest
      - spillway.app.v1.ProduceResponse
      - spillway.app.v1.SessionsRequest
      - spillway.app.v1.SessionsResponse
      - spillway.app.v1.WorkRequest
      - spillway.app.v1.WorkResponse
      - spillway.queues.v1.Job
      - spillway.queues.v1.PageFromQueue
      - spillway.queues.v1.PodMessage
      - spillway.queues.v1.Record
      - spillway.queues.v1.ToQueue
      - spillway.sessions.v1.Catalog
      - spillway.sessions.v1.FrontBatch
      - spillway.sessions.v1.PeerBatch
      - spillway.sessions.v1.ReliefBatch
      - spillway.sessions.v1.ScanPage
      - spillway.sessions.v1.ScanRequest
      - spillway.sessions.v1.View
      - spillway.work.v1.ToDemand
      - spillway.work.v1.ToWorker
  # The reports in the OpenAPI document.
  - local: [node, ../tools/protoc-gen-schemas.ts]
    out: gen
    strategy: all
    opt: [target=ts]
inputs:
  - directory: .

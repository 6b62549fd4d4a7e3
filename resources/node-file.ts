/** The schema of the file from which `spillway run` starts one node. */
import { z } from "zod";
import { defaultSqsPort } from "../runtime/pure/contract-names.ts";
import { postgresField } from "./demand/postgres-queue.ts";
import { refusedWith } from "./schema/rule.ts";
import { labelMap } from "./schema/selector.ts";
import { portPattern } from "./tier/session-tier.ts";
import { exampleKeyword, formattedField, type StringFormat } from "./schema/string-format.ts";

const nameFormat: StringFormat = {
  pattern: /^[-A-Za-z0-9.]+$/,
  form: "letters, digits, hyphens and dots, such as relief-1",
  maxLength: 63,
};

const peerFormat: StringFormat = {
  pattern: new RegExp(`^([-\\w.]+|\\[[0-9a-fA-F:.]+\\]):${portPattern}$`),
  form: "a host and a port, such as 10.0.0.1:7700",
  maxLength: 260,
};

const ipv4 = "[0-9]{1,3}(\\.[0-9]{1,3}){3}";
const ipv6 = "[0-9a-fA-F]*:[0-9a-fA-F:.]+";

const listenFormat: StringFormat = {
  pattern: new RegExp(`^(${ipv4}|\\[${ipv6}\\]):(0|${portPattern})$`),
  form: "an IP address and a port, such as 0.0.0.0:7700",
  maxLength: 53,
};

const ipFormat: StringFormat = {
  pattern: new RegExp(`^(${ipv4}|${ipv6})$`),
  form: "an IP address, such as 10.0.0.1",
  maxLength: 45,
};

const path = (description: string) => z.string().min(1).max(4_096).meta({ description });

const credentials = z
  .strictObject({
    certificateFile: path("The node's certificate, such as `spillway certs` makes it."),
    privateKeyFile: path("Its private key."),
    caFile: path("The CA of the other nodes. Absent: the one in certificateFile.").optional(),
  })
  .meta({
    description: "The files by which the node proves its name. A running node takes renewed ones.",
    [exampleKeyword]: "`credentials: { certificateFile: NAME.pem, privateKeyFile: NAME.key }`",
  });

const roles = z
  .array(z.enum(["sidecar", "relief", "relay"]).meta({ description: "One role." }))
  .max(3)
  .refine((it) => it.length > 0, refusedWith({ problem: "is empty", remedy: "Name a role." }))
  .meta({
    description:
      "`sidecar`: it serves the programs of this machine. `relief`: it stores shared sessions. " +
      "`relay`: it forwards between fronts and relief nodes.",
    [exampleKeyword]: "`roles: [sidecar]`",
  });

export const nodeFile = z
  .strictObject({
    name: formattedField(nameFormat, { description: "The name in the node's certificate." }),
    roles,
    credentials,
    listen: formattedField(listenFormat, {
      description: "Where other nodes connect to this one. Port 0 takes a free one.",
    }).default("0.0.0.0:7700"),
    advertise: z
      .array(formattedField(ipFormat, { description: "One address." }))
      .max(8)
      .default([])
      .meta({ description: "The addresses that others should dial. Absent: those of `listen`." }),
    peers: z
      .array(formattedField(peerFormat, { description: "Where another node listens." }))
      .max(64)
      .default([])
      .meta({ description: "Some other nodes. One that runs is enough to learn of all." }),
    folder: path("A folder of its own, for its sockets and for all that it stores."),
    manifests: path(
      "A folder with manifests and .proto files. Absent: the folder of this file.",
    ).default("."),
    labels: labelMap(
      "Labels of a sidecar. The selectors of the manifests are compared with them.",
    ).optional(),
    zone: formattedField(nameFormat, {
      description:
        "The zone or rack of a relief node. Replicas go to different zones. It is read when the node becomes a member.",
    }).optional(),
    postgres: postgresField.optional(),
    sqsPort: z.int().min(1).max(65_535).default(defaultSqsPort).meta({
      description: "The port on 127.0.0.1 that is open while an `sqs` contract selects the node.",
    }),
    admin: formattedField(listenFormat, {
      description: "Where it serves /metrics, /healthz and /readyz. Absent: nowhere.",
    }).optional(),
  })
  .meta({ description: "One node without Kubernetes. Paths are relative to this file." });

/** A parsed file, with all defaults filled in. */
export type NodeFile = z.output<typeof nodeFile>;

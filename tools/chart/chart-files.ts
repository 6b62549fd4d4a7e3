/**
 * The files of helm/spillway that are made from the source: values, their schema, the templates
 * with roles, policies and definitions. `npm run generate:chart` writes them; test/tidy compares
 * them with what is committed.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { format } from "node:util";
import { create, toBinary } from "@bufbuild/protobuf";
import {
  FieldDescriptorProto_Label,
  FieldDescriptorProto_Type,
  FieldDescriptorProtoSchema,
  FileDescriptorProtoSchema,
  FileDescriptorSetSchema,
} from "@bufbuild/protobuf/wkt";
import {
  evictionWebhook,
  type InjectionScope,
  installedPolicies,
  metadataPolicies,
  mutatingWebhook,
  noopPolicy,
  sidecarPolicy,
} from "../../operator/injection/index.ts";
import {
  clusterRules,
  discoveryAgentRules,
  discoveryAgentWatchRules,
  everyNamespaceRules,
  type Manifest,
  oneNamespaceRules,
  ownRules,
  type PolicyRule,
  watchedRules,
  webhookRules,
  webhookWatchedRules,
} from "../../operator/manifests/index.ts";
import {
  apiGroup,
  customResourceDefinition,
  definedKinds,
  resourcePlurals,
} from "../../resources/index.ts";
import { top } from "../../test/tidy/tree.ts";
import {
  madeTemplate,
  manifestTemplate,
  namedTemplate,
  onlyWhere,
  releaseNamespace,
  templateText,
  watchedNamespaces,
} from "./chart-templates.ts";
import { chartPage } from "./chart-page.ts";
import { valuesFile, valuesSchemaFile } from "./chart-values-file.ts";
import { dashboardFile } from "./dashboard.ts";

const made = "Made from resources/ by `npm run generate:chart`. Do not edit.";
const chart = "helm/spillway";
const generated = `${chart}/templates/generated`;

/** Who the operator is, as the chart knows it. Its name is fixed: one installation per cluster. */
const operator = {
  namespace: releaseNamespace.placeholder,
  serviceAccount: "spillway-operator",
};

/** What people get by Kubernetes' own roles. The status is written by the operator alone. */
const aggregatedRules = {
  view: [
    {
      apiGroups: [apiGroup],
      resources: resourcePlurals.flatMap((plural) => [plural, `${plural}/status`]),
      verbs: ["get", "list", "watch"],
    },
  ],
  edit: [
    {
      apiGroups: [apiGroup],
      resources: resourcePlurals,
      verbs: ["create", "delete", "deletecollection", "patch", "update"],
    },
    { apiGroups: [apiGroup], resources: ["sessiontiers/scale"], verbs: ["get", "patch", "update"] },
  ],
} as const satisfies Readonly<Record<string, readonly PolicyRule[]>>;

/** Helm leaves what is annotated so when a release is uninstalled. */
const keep = { "helm.sh/resource-policy": "keep" };

function kept<T extends { readonly metadata: object }>(manifest: T) {
  return { ...manifest, metadata: { ...manifest.metadata, annotations: keep } };
}

function definitionTemplates(): Record<string, string> {
  const files = definedKinds.map((kind) => {
    const definition = customResourceDefinition(kind);
    const text = onlyWhere(".Values.crds.enabled", manifestTemplate([kept(definition)], []));
    return [`${generated}/crd-${definition.spec.names.plural}.yaml`, madeTemplate + text];
  });
  return Object.fromEntries(files) as Record<string, string>;
}

/** Rules of the roles, each under a name; templates/roles.yaml puts them into roles. */
function rulesTemplate(): string {
  const rules = {
    cluster: clusterRules,
    webhook: webhookRules,
    webhookWatched: webhookWatchedRules,
    watched: watchedRules,
    everyNamespace: everyNamespaceRules,
    oneNamespace: oneNamespaceRules,
    own: ownRules,
    discoveryAgent: discoveryAgentRules,
    discoveryAgentWatch: discoveryAgentWatchRules,
    ...aggregatedRules,
  } satisfies Readonly<Record<string, readonly PolicyRule[]>>;
  const parts = Object.entries(rules).map(([name, list]) =>
    namedTemplate(`spillway.rules.${name}`, templateText(list, [])),
  );
  return madeTemplate + parts.join("");
}

const slots = [releaseNamespace];

/** Policies of every installation, and what injection by the webhook adds to them. */
function admissionTemplates(): Record<string, string> {
  const { namespace } = operator;
  const scope: InjectionScope = {
    operatorNamespace: namespace,
    watchNamespaces: [watchedNamespaces.placeholder],
  };
  const hasWebhook = 'eq .Values.injection.mode "webhook"';
  const always = [...installedPolicies(operator), ...metadataPolicies(scope)];
  const made = (objects: readonly Manifest[]): string => manifestTemplate(objects, slots);
  return {
    [`${generated}/policies.yaml`]: madeTemplate + made(always),
    [`${generated}/sidecar-policy.yaml`]:
      madeTemplate + onlyWhere(hasWebhook, made(sidecarPolicy(scope))),
    [`${generated}/noop-policy.yaml`]: madeTemplate + made(noopPolicy(namespace).map(kept)),
    [`${generated}/injection-webhook.yaml`]:
      madeTemplate + onlyWhere(hasWebhook, made([mutatingWebhook(scope)])),
    [`${generated}/eviction-webhook.yaml`]:
      madeTemplate +
      onlyWhere(`and (${hasWebhook}) .Values.evictions.wait`, made([evictionWebhook(scope)])),
  };
}

/** The contract of `helm test`: two messages with one text each. */
function testContractTemplate(): string {
  const name = "text";
  const text = create(FieldDescriptorProtoSchema, {
    name,
    jsonName: name,
    number: 1,
    type: FieldDescriptorProto_Type.STRING,
    label: FieldDescriptorProto_Label.OPTIONAL,
  });
  const [request, response] = ["Question", "Answer"] as const;
  const file = create(FileDescriptorProtoSchema, {
    name: "spillway/selftest/v1/selftest.proto",
    package: "spillway.selftest.v1",
    syntax: "proto3",
    messageType: [request, response].map((message) => ({ name: message, field: [text] })),
  });
  const set = create(FileDescriptorSetSchema, { file: [file] });
  const contract = {
    request: `${file.package}.${request}`,
    response: `${file.package}.${response}`,
    schema: {
      descriptorSet: Buffer.from(toBinary(FileDescriptorSetSchema, set)).toString("base64"),
    },
  };
  return madeTemplate + namedTemplate("spillway.testContract", templateText(contract, []));
}

/** @returns path → text of every file of the chart that is made. */
export function chartFiles(): Record<string, string> {
  return {
    [`${chart}/README.md`]: chartPage(made),
    [`${chart}/values.yaml`]: valuesFile(made),
    [`${chart}/values.schema.json`]: valuesSchemaFile(),
    [`${chart}/files/dashboard.json`]: dashboardFile(),
    [`${generated}/rules.tpl`]: rulesTemplate(),
    ...admissionTemplates(),
    [`${generated}/test-contract.tpl`]: testContractTemplate(),
    ...definitionTemplates(),
  };
}

if (import.meta.main) {
  for (const [path, text] of Object.entries(chartFiles())) {
    mkdirSync(dirname(join(top, path)), { recursive: true });
    writeFileSync(join(top, path), text);
    process.stdout.write(format("%s: %d lines\n", path, text.split("\n").length - 1));
  }
}

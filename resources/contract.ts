/** What is sent and what is wanted back: the part that Demand and Capability share. */
import { z } from "zod";
import { celRule, immutable, refusedWith } from "./rule.ts";
import { dnsName, exampleWord, formField, type TextForm } from "./text-form.ts";

/** Full name of a protobuf message: package and name. */
export const messageNameForm: TextForm = {
  pattern: /^[A-Za-z_][A-Za-z0-9_]*(\.[A-Za-z_][A-Za-z0-9_]*)*$/,
  form: "a full message name such as images.v1.ThumbnailRequest",
  maxLength: 255,
};

/** Name of an object of Kubernetes. */
export const objectNameForm: TextForm = {
  pattern: new RegExp(`^${dnsName}$`),
  form: "a name of a to z, 0 to 9, hyphens and dots, such as my-images",
  maxLength: 253,
};

/** Key in a ConfigMap. */
export const dataKeyForm: TextForm = {
  pattern: /^[-._a-zA-Z0-9]+$/,
  form: "a key of letters, digits, dots, hyphens and underscores, such as images.binpb",
  maxLength: 253,
};

/** Longest encoded descriptor set, bytes. */
export const maxDescriptorSetBytes = 256 * 1024;

/** The same in base64, characters. */
const maxDescriptorSetText = Math.ceil(maxDescriptorSetBytes / 3) * 4;

/** Bytes as text. */
export const base64Form: TextForm = {
  pattern: /^[A-Za-z0-9+/]{2,}={0,2}$/,
  form: "bytes in base64",
  maxLength: maxDescriptorSetText,
};

const configMapRef = z
  .strictObject({
    name: formField(objectNameForm, {
      description: "Name of the ConfigMap, in the same namespace.",
    }),
    key: formField(dataKeyForm, {
      description: "Key in the ConfigMap under which the descriptor set is, in binaryData or data.",
    }),
  })
  .meta({
    "x-kubernetes-map-type": "atomic",
    description:
      "A ConfigMap with the compiled .proto files (a descriptor set). `spillway contract FOLDER` makes it. For `spillway up` write any name and key: it reads the .proto files of the folder.",
  });

const oneSource = {
  problem: "must have either configMapRef or descriptorSet",
  remedy: "Write one of the two.",
};

const schemaSource = z
  .strictObject({
    configMapRef: configMapRef.optional(),
    descriptorSet: formField(base64Form, {
      description:
        "The compiled .proto files (a FileDescriptorSet) in base64, at most 256 KiB when decoded.",
    }).optional(),
  })
  .refine(
    (it) => (it.configMapRef === undefined) !== (it.descriptorSet === undefined),
    refusedWith(oneSource),
  )
  .meta({
    description: "Where the messages are defined. Write one of the two fields.",
    [exampleWord]:
      "`schema: { configMapRef: { name: words, key: words.binpb } }`; " +
      "`spillway up` then reads the .proto files of this folder",
    "x-kubernetes-validations": [
      celRule(
        "[has(self.configMapRef), has(self.descriptorSet)].filter(x, x).size() == 1",
        oneSource,
      ),
    ],
  });

/** Request and response messages and where they are described. */
export const contractField = z
  .strictObject({
    request: formField(messageNameForm, {
      // What waits and what is connected was made for these messages.
      description: "Full name of the request message. It cannot be changed later.",
      rules: [immutable],
      example: "`request: words.v1.Text`, with the full name of your message",
    }),
    response: formField(messageNameForm, {
      description: "Full name of the response message. It cannot be changed later.",
      rules: [immutable],
      example: "`response: words.v1.Count`, with the full name of your message",
    }),
    schema: schemaSource,
  })
  .meta({
    description: "The request and response messages.",
    [exampleWord]:
      "`contract: { request: words.v1.Text, response: words.v1.Count, " +
      "schema: { configMapRef: { name: words, key: words.binpb } } }`, with your own names",
  });

/** A contract as it is read from a resource. */
export type Contract = z.output<typeof contractField>;

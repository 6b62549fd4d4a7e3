import { describe, expect, test } from "vitest";
import {
  manifestTemplate,
  namedTemplate,
  onlyWhere,
  releaseNamespace,
  templateText,
  watchedNamespaces,
} from "../../../../tools/chart/chart-templates.ts";

const slots = [releaseNamespace];

describe("a chart template", () => {
  test("turns a placeholder into a quoted action, since a namespace may be all digits", () => {
    const { placeholder } = releaseNamespace;
    expect(templateText({ namespace: placeholder }, slots)).toBe(
      'namespace: "{{ .Release.Namespace }}"\n',
    );
    expect(templateText({ user: `a:${placeholder}:b == 'x'` }, slots)).toBe(
      `user: "a:{{ .Release.Namespace }}:b == 'x'"\n`,
    );
  });

  test("leaves a placeholder unquoted in a multi-line string", () => {
    const text = templateText({ cel: `a == '${releaseNamespace.placeholder}'\n|| b` }, slots);
    expect(text).toBe("cel: |-\n  a == '{{ .Release.Namespace }}'\n  || b\n");
  });

  test("escapes braces that are part of the value", () => {
    expect(templateText({ cel: "{{a: 1}}" }, slots)).toBe(`cel: "{{ "{{" }}a: 1}}"\n`);
  });

  test("turns the watched namespaces into an optional selector expression", () => {
    const values = [watchedNamespaces.placeholder];
    const key = "kubernetes.io/metadata.name";
    expect(templateText({ a: [{ key, operator: "In", values }] }, slots)).toBe(
      [
        "a:",
        "  {{- with $.Values.watchNamespaces }}",
        "  - key: kubernetes.io/metadata.name",
        "    operator: In",
        "    values: {{- toYaml . | nindent 6 }}",
        "  {{- end }}",
        "",
      ].join("\n"),
    );
  });

  test("adds the chart's labels to an object's own, at the same indentation", () => {
    const object = { kind: "Thing", metadata: { name: "a", labels: { own: "1" } } };
    expect(manifestTemplate([object], slots)).toBe(
      [
        "---",
        "kind: Thing",
        "metadata:",
        "  name: a",
        "  labels:",
        '    own: "1"',
        '    {{- include "spillway.labels" $ | nindent 4 }}',
        "",
      ].join("\n"),
    );
  });

  test("can be named or conditional", () => {
    expect(namedTemplate("a.b", "x: 1\n")).toBe('{{- define "a.b" -}}\nx: 1\n{{- end }}\n');
    expect(onlyWhere(".Values.x", "y: 1\n")).toBe("{{- if .Values.x }}\ny: 1\n{{- end }}\n");
  });
});

/** The namespaces that injection and its validations apply to. */
export interface InjectionScope {
  /** The operator's namespace. It holds the settings, and its pods are excluded. */
  readonly operatorNamespace: string;
  /**
   * The namespaces that the operator watches. Elsewhere nothing is injected or refused, because a
   * sidecar there would get no configuration. An empty list means all namespaces.
   * @default []
   */
  readonly watchNamespaces?: readonly string[];
}

/** The namespaces whose pods never get a sidecar. */
export function leftAlone(operatorNamespace: string): readonly string[] {
  return ["kube-system", operatorNamespace];
}

/** The `matchExpressions` that select the namespaces in scope. */
export function lookedAt({ operatorNamespace, watchNamespaces = [] }: InjectionScope) {
  const key = "kubernetes.io/metadata.name";
  const isBound = watchNamespaces.length > 0;
  return [
    { key, operator: "NotIn", values: leftAlone(operatorNamespace) },
    ...(isBound ? [{ key, operator: "In", values: watchNamespaces }] : []),
  ];
}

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
export function excludedNamespaces(operatorNamespace: string): readonly string[] {
  return ["kube-system", operatorNamespace];
}

/** The `matchExpressions` that select the namespaces in scope. */
export function namespaceExpressions({ operatorNamespace, watchNamespaces = [] }: InjectionScope) {
  const key = "kubernetes.io/metadata.name";
  const isRestricted = watchNamespaces.length > 0;
  return [
    { key, operator: "NotIn", values: excludedNamespaces(operatorNamespace) },
    ...(isRestricted ? [{ key, operator: "In", values: watchNamespaces }] : []),
  ];
}

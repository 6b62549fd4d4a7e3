/**
 * The parts of `@kubernetes/client-node` that requests need. Loading the library takes about half a
 * second, so this file is imported on demand. A bundle gets only what is named here.
 */
export {
  HttpMethod,
  IsomorphicFetchHttpLibrary,
  KubeConfig,
  RequestContext,
} from "@kubernetes/client-node";

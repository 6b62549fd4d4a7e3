/**
 * Compiles a route's schemas when the route is first called. Ajv and the compiled functions would
 * take 5 MB in an idle sidecar, and most routes are never called.
 */
import type { FastifyInstance, FastifySchemaCompiler } from "fastify";

type Compile = FastifySchemaCompiler<unknown>;
type Validate = ReturnType<Compile>;

/** Unknown properties are not silently removed, and validation stops at the first violation. */
const ajvOptions = {
  customOptions: {
    removeAdditional: false,
    coerceTypes: true,
    useDefaults: true,
    allErrors: false,
  },
} as const;

function notUsed(): never {
  throw new Error("the server was made without a compiler of its own");
}

/** For Fastify's `schemaController`. It keeps Fastify from loading its default compilers. */
export const withoutDefaultCompilers = {
  compilersFactory: { buildValidator: notUsed, buildSerializer: notUsed },
} as const;

/** Loads the compiler with the first request to a route that has a schema. Probes have none. */
export class LazyValidators {
  #compile: Compile | undefined;
  #loading: Promise<void> | undefined;

  /**
   * Installs the lazy compiler, and a hook that loads Ajv before the first request is validated.
   */
  attach(app: FastifyInstance): void {
    app.setValidatorCompiler((route) => this.#lazyValidator(route));
    app.addHook("onRequest", (request, _reply, done) => {
      if (this.#compile !== undefined || request.routeOptions.schema === undefined) {
        done();
        return;
      }
      this.#loading ??= this.#load();
      this.#loading.then(() => done(), done);
    });
  }

  async #load(): Promise<void> {
    const { default: createFactory } = await import("@fastify/ajv-compiler");
    const compile = createFactory()({}, ajvOptions);
    this.#compile = ({ schema }) => compile({ schema });
  }

  /** A validator that compiles the route's schema on its first call. */
  #lazyValidator(route: Parameters<Compile>[0]): Validate {
    let validate: Validate | undefined;
    const lazy: Validate = (data) => {
      validate ??= this.#compiled(route);
      const result = validate(data);
      lazy.errors = validate.errors ?? null;
      return result;
    };
    return lazy;
  }

  #compiled(route: Parameters<Compile>[0]): Validate {
    if (this.#compile === undefined) throw new Error("validated before the compiler was loaded");
    return this.#compile(route);
  }
}

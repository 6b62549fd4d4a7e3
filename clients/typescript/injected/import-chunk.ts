/**
 * The library's build replaces each dynamic import of the client with a call of `importChunk`.
 * Bundlers cannot follow that call, so a program's bundle gets neither the embedded node nor native
 * addons. Code that is bundled from source, such as the example's image, keeps its plain imports.
 */
import { errorMessage } from "../../../runtime/error-message.ts";
import { SdkError } from "../sdk-error.ts";

/**
 * @param specifier `#spillway/NAME`. The library's package.json defines it, so it resolves only
 *   from the library's own files. A relative path could find an unrelated file beside a bundle.
 * @throws {SdkError} `BUNDLED`.
 */
export async function importChunk(specifier: string): Promise<unknown> {
  try {
    return await import(/* webpackIgnore: true */ /* @vite-ignore */ specifier);
  } catch (cause) {
    // Each runtime has its own code for this failure, but all of them name the specifier's start.
    if (!errorMessage(cause).includes("#spillway")) throw cause;
    const message =
      'Keep the package "spillway" external in your bundler, because this program uses a part ' +
      "of it that cannot be bundled";
    throw new SdkError("BUNDLED", message, { cause });
  }
}

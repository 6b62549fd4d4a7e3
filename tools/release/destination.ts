/**
 * Where releases go. No other file names these two. The project's owner replaces the placeholders,
 * and until then only a dry run is possible.
 */

/** The web address of the Git repository. */
export const repository = "https://git.example/spillway";

/** The host and path under which the images and the chart are pushed. */
export const registry = "images.example/spillway";

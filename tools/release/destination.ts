/**
 * The two destinations of a release, which no other file names. Only a dry run is possible until
 * the project's owner replaces the placeholders.
 */

/** The web address of the Git repository. */
export const repository = "https://git.example/spillway";

/** The host and path under which the images and the chart are pushed. */
export const registry = "images.example/spillway";

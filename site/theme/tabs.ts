/** Rspress gives every page this component, under the name of this file: `Tabs`. */
export { Tabs as default } from "@rspress/core/theme";

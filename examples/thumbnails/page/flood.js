/** The button of the flood, the jobs of the two tenants, and the link to the console. */
import { ask } from "./sign-in.js";

const button = document.getElementById("flood");
const failure = document.getElementById("flood-failure");

button.addEventListener("click", async () => {
  button.disabled = true;
  failure.textContent = (await ask("/flood", "")).detail ?? "";
  button.disabled = false;
});

const { url } = await ask("/console");
if (url !== undefined) {
  document.querySelector("#console a").href = url;
  document.getElementById("console").hidden = false;
}

for (;;) {
  const tenants = await ask("/tenants");
  for (const id of ["visitor", "flooder"]) {
    const { name, counts } = tenants[id] ?? {};
    const [head, running, waiting] = document.getElementById(id).cells;
    if (id === "visitor") head.textContent = name ? `${name} (you)` : "You";
    running.textContent = counts?.running ?? "unknown";
    waiting.textContent = counts?.ready ?? "unknown";
  }
  await new Promise((resolve) => setTimeout(resolve, 300));
}

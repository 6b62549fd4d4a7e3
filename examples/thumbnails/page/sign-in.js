/** Who is signed in, and the thumbnails that are kept for them. */

const form = document.getElementById("sign-in");
const signedIn = document.getElementById("signed-in");
const gallery = document.getElementById("gallery");

form.addEventListener("submit", async (event) => {
  event.preventDefault();
  await ask("/sign-in", document.getElementById("name").value);
});
for (const id of ["sign-out", "sign-out-everywhere"]) {
  document.getElementById(id).addEventListener("click", () => ask(`/${id}`, ""));
}
document.addEventListener("thumbnail", () => void showGallery());

await ask("/user");

/** Calls the web program, which answers with who is signed in now. */
async function ask(url, body) {
  const answer = await fetch(url, body === undefined ? {} : { method: "POST", body });
  const { user = null, process, detail } = await answer.json();
  // An outage says nothing about who is signed in.
  if (answer.status === 503) {
    document.getElementById("outage").textContent = detail;
    setTimeout(() => ask("/user"), 1_000);
    return;
  }
  document.getElementById("outage").textContent = "";
  form.hidden = user !== null;
  signedIn.hidden = user === null;
  document.getElementById("user").textContent = user ?? "";
  document.getElementById("process").textContent =
    process === undefined ? "" : `(process ${process} says so)`;
  form.querySelector("small").textContent = detail ?? form.querySelector("small").textContent;
  await showGallery();
}

async function showGallery() {
  const answer = await fetch("/gallery");
  const kept = answer.ok ? await answer.json() : [];
  gallery.hidden = kept.length === 0;
  gallery.querySelector("h2").textContent =
    `Thumbnails of ${document.getElementById("user").textContent}`;
  gallery.querySelector("ul").replaceChildren(
    ...kept.map(({ id, name, madeBy }) => {
      const image = new Image();
      image.src = `/gallery/${id}`;
      image.alt = name;
      image.title = `${name}, made by ${madeBy}`;
      const item = document.createElement("li");
      item.append(image);
      return item;
    }),
  );
}

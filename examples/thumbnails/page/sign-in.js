/** Who is signed in, and the thumbnails that are kept for them. */

const form = document.getElementById("sign-in");
const signedIn = document.getElementById("signed-in");
const gallery = document.getElementById("gallery");
const failure = document.getElementById("failure");
const outage = document.getElementById("outage");

let shownUser;
let lastReading = 0;

form.addEventListener("submit", async (event) => {
  event.preventDefault();
  await change("/sign-in", "The sign-in", document.getElementById("name").value);
});
for (const id of ["sign-out", "sign-out-everywhere"]) {
  document.getElementById(id).addEventListener("click", () => change(`/${id}`, "The sign-out", ""));
}
document.addEventListener("thumbnail", showUser);
// Another tab may have signed in as somebody else.
addEventListener("focus", showUser);

await showUser();

/** Calls the web program. The result has a `detail` if that has failed. */
export async function ask(url, body) {
  try {
    return await (await fetch(url, body === undefined ? {} : { method: "POST", body })).json();
  } catch {
    return { detail: "The web program could not be reached." };
  }
}

async function change(url, subject, body) {
  const { detail } = await ask(url, body);
  failure.textContent = detail === undefined ? "" : `${subject} has failed. ${detail}`;
  await showUser();
}

/** The name and the pictures come in one response, so they are always of one user. */
async function showUser() {
  const reading = ++lastReading;
  const { user, process, thumbnails, detail } = await ask("/gallery");
  if (reading !== lastReading) return;
  outage.textContent = detail ?? "";
  // An outage says nothing about who is signed in.
  if (detail !== undefined) return void setTimeout(showUser, 1_000);
  if (shownUser && shownUser !== user) document.dispatchEvent(new Event("userleft"));
  shownUser = user;
  form.hidden = user !== null;
  signedIn.hidden = user === null;
  document.getElementById("user").textContent = user ?? "";
  document.getElementById("process").textContent = `(process ${process} says so)`;
  gallery.hidden = thumbnails.length === 0;
  gallery.querySelector("h2").textContent = `The last thumbnails of ${user}, at most 12`;
  gallery.querySelector("ul").replaceChildren(
    ...thumbnails.map(({ id, name, madeBy }) => {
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

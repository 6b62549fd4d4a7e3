/**
 * The page of the console. It shows what the server has merged (`../api.ts`), and decides nothing.
 *
 * Payloads, errors and keys are untrusted input. They reach the document only as text nodes and
 * attribute values, and every link begins with a path of the console.
 */
import { render } from "preact";
import { useEffect, useRef } from "preact/hooks";
import type { TargetView } from "../api.ts";
import { Actions } from "./actions.tsx";
import { Link, navigate, paths, takeFields, useAddress } from "./address.tsx";
import { read, takeToken, useRead } from "./client.ts";
import { DemandPage } from "./demand-page.tsx";
import { JobPage } from "./job-page.tsx";
import { JobsPage } from "./jobs-page.tsx";
import { OverviewPage } from "./overview-page.tsx";
import { SessionsPage } from "./sessions-page.tsx";
import { TenantPage } from "./tenants/tenant-page.tsx";
import { TenantsPage } from "./tenants/tenants-page.tsx";
import { WorkersPage } from "./workers-page.tsx";

const sections = [
  ["", "Overview"],
  ["jobs", "Jobs"],
  ["workers", "Workers"],
  ["sessions", "Sessions"],
] as const;

function Console() {
  const { pathname, searchParams } = useAddress();
  const [, ...parts] = pathname.split("/").map(decodeURIComponent);
  const [section] = parts;
  const target = useRead("target", {}).value;
  const main = useRef<HTMLElement>(null);
  // As after a page load, the keyboard and the screen start at the top of the new page.
  useEffect(() => {
    main.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [pathname]);
  return (
    <>
      <header>
        <span class="brand">
          <img src="/icon.svg" alt="" width={24} height={24} /> Spillway
        </span>
        <nav aria-label="Pages">
          {sections.map(([path, title]) => {
            const isCurrent = path === (section === "demands" ? "" : section);
            return (
              <Link href={`/${path}`} aria-current={isCurrent ? "page" : undefined}>
                {title}
              </Link>
            );
          })}
        </nav>
        <Search />
        {target !== undefined && <Target {...target} />}
      </header>
      <main ref={main} tabIndex={-1}>
        <Actions key={pathname} isReadOnly={target?.isReadOnly ?? true}>
          {pageOf(parts, searchParams)}
        </Actions>
      </main>
    </>
  );
}

function pageOf([section, name, view]: readonly string[], query: URLSearchParams) {
  switch (section) {
    case "demands":
      if (view === "tenants") return <TenantsPage demand={name ?? ""} query={query} />;
      if (view === "tenant")
        return <TenantPage demand={name ?? ""} name={query.get("name") ?? ""} />;
      return <DemandPage name={name ?? ""} />;
    case "jobs":
      return name === undefined ? <JobsPage query={query} /> : <JobPage id={name} />;
    case "workers":
      return <WorkersPage />;
    case "sessions":
      return <SessionsPage query={query} />;
    default:
      return <OverviewPage />;
  }
}

function Search() {
  const search = async (text = ""): Promise<void> => {
    // A key may end in a space, but an id never does.
    const id = text.trim();
    const found = await read("search", { text: id });
    navigate(found.ok && found.value.isJobId ? paths.job(id) : paths.jobs({ search: text }));
  };
  return (
    <form role="search" onSubmit={(event) => void search(takeFields(event)["text"])}>
      <input
        type="search"
        name="text"
        required
        aria-label="Search for a job id, a key, an error or a Demand"
        placeholder="Id, key, error or Demand"
        spellcheck={false}
      />
    </form>
  );
}

const targetWords = { folder: "Folder", node: "Node", cluster: "Namespace" } as const;

function Target({ kind, name, context, isReadOnly }: TargetView) {
  const part = (label: string, value: string) => (
    <span title={value}>
      {label} <strong>{value}</strong>
    </span>
  );
  return (
    <p class="target">
      {context !== undefined && part("Context", context)}
      {part(targetWords[kind], name)}
      {isReadOnly && <span class="badge">Read-only</span>}
    </p>
  );
}

takeToken();
// Pasting a new run's address into an open tab changes only the fragment, which loads nothing.
addEventListener("hashchange", () => location.reload());
render(<Console />, document.body);

import { expect, test } from "vitest";
import {
  type BudgetObjects,
  checkBudgets,
} from "../../../../../cli/cluster/check/budget-checks.ts";
import { withFacts } from "../../message-facts.ts";

const metadata = { namespace: "shop", name: "web" };
const selector = { matchLabels: { app: "web" } };
const template = { metadata: { labels: { app: "web", adds: "mails" } } };
const workload = (replicas: number) => ({ metadata, spec: { replicas, selector, template } });
const demand = (name: string, queue = {}, adds = "mails", store = "Memory") => ({
  metadata: { ...metadata, name },
  spec: { store, selector: { matchLabels: { adds } }, queue },
});

function check(objects: Partial<BudgetObjects>) {
  const demands = [demand("mails"), demand("reports")];
  const none = { capabilities: [], budgets: [] };
  return checkBudgets({ ...none, demands, workloads: [workload(2)], ...objects });
}

test("a workload without a budget gets one warning, with a command for its own selector", () => {
  expect(check({})).toMatchObject([
    { status: "warning", text: withFacts("shop/web", "mails", "--selector='app=web'") },
  ]);
});

test.each<[string, Partial<BudgetObjects>]>([
  ["has a budget", { budgets: [{ metadata, spec: { selector } }] }],
  ["has a budget for all pods", { budgets: [{ metadata, spec: { selector: {} } }] }],
  ["has one pod", { workloads: [workload(1)] }],
  ["is not selected", { demands: [demand("mails", {}, "other")] }],
  ["has its queue in a database", { demands: [demand("mails", {}, "mails", "Postgres")] }],
])("a workload gets no warning if it %s", (_name, objects) => {
  expect(check(objects)).toEqual([]);
});

test("a budget of other pods or of another namespace does not count", () => {
  const budgets = [
    { metadata, spec: {} },
    { metadata, spec: { selector: { matchLabels: { app: "db" } } } },
    { metadata: { ...metadata, namespace: "other" }, spec: { selector } },
  ];
  expect(check({ budgets })).toHaveLength(1);
});

test("workers need a budget if they keep a replica, because there is only one producer", () => {
  const labels = { app: "mailer" };
  const spec = { replicas: 2, selector: { matchLabels: labels } };
  const own = { ...metadata, name: "mailer" };
  const workers = { metadata: own, spec: { ...spec, template: { metadata: { labels } } } };
  const contract = { json: "mails" };
  const capabilities = [{ metadata: own, spec: { contract, selector: spec.selector } }];
  const one = { capabilities, workloads: [workload(1), workers] };
  expect(check(one)).toMatchObject([{ text: withFacts("shop/mailer") }]);
  expect(check({ ...one, demands: [demand("mails", { standbys: false })] })).toEqual([]);
  expect(check({ ...one, workloads: [workload(2), workers] })).toMatchObject([
    { text: withFacts("shop/web") },
  ]);
});

/** Each way in which a user can look at the app `shop` of a standalone worker, and the check that they all agree. */
import { Resolver } from "node:dns/promises";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { needs } from "@patina/base/testing";
import {
  CHECKOUT,
  type Environment,
  expectThat,
  runCommand,
  runPatina,
  startBrowser,
  type Started,
  startPatina,
  until,
} from "@patina/testkit";
import type { Browser, Page } from "playwright-core";
import { expect } from "vitest";

export const SOON = { timeout: 45_000, interval: 250 };
export const VIEWS_NEED = needs("promtool", "chromium");
const PICTURES = process.env["PATINA_SCREENSHOTS"];
const WARNING_STATUS = 7;

export interface Worker {
  readonly ip: string;
  /** The `HOST:PORT` of its DNS listener. */
  readonly dns: string;
  readonly consulPort: number;
  /** Fetches a path of its API. */
  readonly read: (path: string) => Promise<string>;
  /** The operator's environment. */
  readonly env: Environment;
  /** A temporary directory. */
  readonly dir: string;
  /** The published port of each container, by its name. */
  readonly ports: ReadonlyMap<string, number>;
}

export interface Expected {
  /** The containers that get traffic, in alphabetical order. */
  readonly serving: readonly string[];
  /** The containers that answer requests, if they differ from those that get traffic. */
  readonly answering?: readonly string[];
  /** Exactly one other container is failing, for this reason. */
  readonly failure?: RegExp;
  /** That container has not passed its first check yet. */
  readonly isStarting?: boolean;
}

interface Endpoint {
  readonly host: string;
  readonly port: number;
  readonly health: string;
}

export interface Finding {
  readonly name: string;
  readonly severity: string;
  readonly text: string;
}

export class ShopViews {
  readonly #worker: Worker;
  readonly #ui: Started;
  readonly #browser: Browser;
  readonly #page: Page;

  private constructor(worker: Worker, ui: Started, browser: Browser, page: Page) {
    this.#worker = worker;
    this.#ui = ui;
    this.#browser = browser;
    this.#page = page;
  }

  static async open(worker: Worker): Promise<ShopViews> {
    const ui = startPatina(["ui"], worker.env);
    const browser = await startBrowser();
    await until(ui.output, () => ui.output().includes("?key="), SOON.timeout);
    const page = await browser.newPage();
    await page.goto(/http\S+\?key=\S+/.exec(ui.output())?.[0] ?? "");
    return new ShopViews(worker, ui, browser, page);
  }

  async close(): Promise<void> {
    await this.#browser.close();
    await this.#ui.stop();
  }

  async explanation(): Promise<string> {
    return this.#worker.read("/v1/explain/shop");
  }

  async failingCount(): Promise<number> {
    return Number(/^patina_machines\{.*health="failing".*\} (\d+)$/m.exec(await this.#worker.read("/metrics"))?.[1]);
  }

  /** Loads the app's page of the dashboard. */
  async openDashboard(): Promise<Page> {
    await this.#page.goto(new URL("/ui/apps/shop", this.#page.url()).href);
    await this.#page.getByText("shop").first().waitFor();
    return this.#page;
  }

  async takePicture(name: string): Promise<void> {
    if (PICTURES !== undefined) await this.#page.screenshot({ path: join(PICTURES, `${name}.png`) });
  }

  /** The findings of `status`, or undefined if it cannot reach the agent. */
  async findings(): Promise<Finding[] | undefined> {
    const { status, stdout } = await runPatina(["status", "--fail-on=warning", "--output=json"], this.#worker.env);
    if (status !== 0 && status !== WARNING_STATUS) return undefined;
    const findings = (JSON.parse(stdout) as { findings: Finding[] }[]).flatMap((cluster) => cluster.findings);
    const hasWarning = findings.some(({ severity }) => severity !== "note");
    expectThat(hasWarning === (status === WARNING_STATUS), `status has exited with ${status}: ${stdout}`);
    return findings;
  }

  /** What `status` says about the app: `healthy`, `mostly failing` or `down`. Otherwise, the unexpected warnings. */
  async verdict(): Promise<string> {
    const findings = await this.findings();
    if (findings === undefined) return "no answer";
    const has = (wanted: string): boolean => findings.some(({ name, text }) => name === wanted && /shop/.test(text));
    const warnings = findings.filter(({ severity }) => severity !== "note");
    const isAboutApps = warnings.every(({ name }) => name.endsWith("-apps"));
    if (has("down-apps") && isAboutApps) return "down";
    if (warnings.length > 0) return warnings.map(({ name, text }) => `${name}: ${text}`).join("\n");
    return has("mostly-failing-apps") ? "mostly failing" : "healthy";
  }

  /** The containers that answer a request from another host. */
  async answering(): Promise<string[]> {
    const answers = [...this.#worker.ports].map(async ([name, port]) => {
      const init = { headers: { connection: "close" }, signal: AbortSignal.timeout(2000) };
      const page = await fetch(`http://${this.#worker.ip}:${port}/`, init)
        .then(async (response) => response.text())
        .catch(() => undefined);
      return page === name ? [name] : [];
    });
    return (await Promise.all(answers)).flat().sort();
  }

  async endpoints(): Promise<readonly Endpoint[]> {
    const answer = await this.#worker.read("/v1/apps/shop/endpoints");
    return (JSON.parse(answer) as { endpoints?: Endpoint[] }).endpoints ?? [];
  }

  async lookups(): Promise<Record<"api" | "dns" | "consul", string[]>> {
    const { ip, dns, consulPort, ports } = this.#worker;
    const resolver = new Resolver();
    resolver.setServers([dns]);
    const records = await resolver.resolveSrv("shop.patina.internal").catch(() => []);
    const response = await fetch(`http://${ip}:${consulPort}/v1/health/service/shop?passing`);
    const entries = (await response.json()) as { Service: { Port: number } }[];
    const names = (found: readonly { port: number }[]): string[] =>
      found.map(({ port }) => [...ports].find(([, own]) => own === port)?.[0] ?? `port ${port}`).sort();
    return {
      api: names(await this.endpoints()),
      dns: names(records),
      consul: names(entries.map((it) => ({ port: it.Service.Port }))),
    };
  }

  /** Returns promtool's complaint unless exactly these alerts about apps fire once the present metrics have lasted. */
  async alertMismatch(wanted: readonly string[]): Promise<string> {
    const gauges = [...(await this.#worker.read("/metrics")).matchAll(/^(patina_\w+_apps\S*) (\d+)$/gm)];
    if (gauges.length === 0) return "the agent has no metrics about apps";
    const expr = 'count by (alertname) (ALERTS{alertstate="firing",alertname=~"PatinaApp.*"})';
    const firing = wanted.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 }));
    const test = {
      interval: "1m",
      input_series: gauges.map(([, series, value]) => ({ series, values: `${value}+0x11` })),
      promql_expr_test: [{ expr, eval_time: "11m", exp_samples: firing }],
    };
    const path = join(this.#worker.dir, "alerts.json");
    const rules = join(CHECKOUT, "infra/observability/alerts.yaml");
    writeFileSync(path, JSON.stringify({ rule_files: [rules], tests: [test] }));
    const { status, stdout, stderr } = await runCommand("promtool", ["test", "rules", path]);
    return status === 0 ? "" : stdout + stderr;
  }
}

/** Waits until real requests, the lookups, `explain`, the metrics, the alert rules and `status` all show this. */
export async function expectAgreement(views: ShopViews, step: string, expected: Expected): Promise<void> {
  const { serving, answering = serving, failure } = expected;
  const soon = (view: string): typeof SOON & { message: string } => ({ ...SOON, message: `${step}: ${view}` });
  const lists = { api: serving, dns: serving, consul: serving };
  await expect.poll(async () => views.lookups(), soon("the lookups")).toEqual(lists);
  await expect.poll(async () => views.answering(), soon("real requests")).toEqual(answering);
  if (failure) await expect.poll(async () => views.explanation(), soon("explain")).toMatch(failure);

  await expect.poll(async () => views.failingCount(), soon("the failing machines")).toBe(failure ? 1 : 0);

  const isDown = failure !== undefined && serving.length === 0;
  const isMostlyFailing = failure !== undefined && serving.length <= 1;
  const alerts = [
    ...(isMostlyFailing ? ["PatinaAppMostlyFails"] : []),
    ...(isDown ? ["PatinaAppDown", "PatinaAppFails"] : []),
  ];
  await expect.poll(async () => views.alertMismatch(alerts), soon("the alert rules")).toBe("");
  const verdict = isMostlyFailing ? "mostly failing" : "healthy";
  await expect.poll(async () => views.verdict(), soon("status")).toBe(isDown ? "down" : verdict);
}

export async function expectOnDashboard(views: ShopViews, step: string, expected: Expected): Promise<void> {
  const { failure, isStarting = false } = expected;
  const soon = { ...SOON, message: `${step}: the dashboard` };
  const page = await views.openDashboard();
  if (failure) await expect.poll(async () => page.innerText("body"), soon).toMatch(failure);
  const table = page.locator('[aria-label="Machines"]');
  if (isStarting) await expect.poll(async () => table.innerText(), soon).toContain("starting");
  const badges = failure && !isStarting ? ["failing"] : [];
  await expect.poll(async () => table.locator(".badge.bad").allInnerTexts(), soon).toEqual(badges);
}

/** The proxy configurations of the manual name two workers of the local fleet and no router, and HAProxy's keep their lists. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { DEFAULT_SHAPE, layoutOf } from "./layout.ts";

const CHECKOUT = fileURLToPath(new URL("../../../..", import.meta.url));
const SECONDS: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3600, d: 86_400 };
/** HAProxy applies a hold only after its retries, which take up to five seconds. */
const HOLD_OTHER_SECONDS_MAX = 25;

const read = (path: string): string => readFileSync(join(CHECKOUT, path), "utf8");
const blocksIn = (text: string, language: string): string[] =>
  [...text.matchAll(new RegExp(`^\`\`\`${language}\\n([^]*?)^\`\`\`$`, "gm"))].map(([, block = ""]) => block);
const pages = ["ops/guide", "ops/runbooks"].flatMap((dir) =>
  readdirSync(join(CHECKOUT, dir), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".md"))
    .map((name) => join(dir, name)),
);
const manual = ["README.md", ...pages].map(read).join("\n");
const { agents } = layoutOf({ ...DEFAULT_SHAPE, dir: ".patina", holdDownMs: undefined });

/** The agents of `npm start` whose DNS or Consul listener a configuration names. */
function agentsIn(config: string): string[] {
  const addresses = config.replaceAll("127.0.0.1#", "127.0.0.1:");
  const isNamed = (address: string | undefined): boolean => address !== undefined && addresses.includes(address);
  return agents.filter(({ dns, consul }) => isNamed(dns) || isNamed(consul)).map(({ name }) => name);
}

/** Without a setting, HAProxy holds for 30 seconds. */
function holdSeconds(config: string, status: string): number {
  const [, count = "30", unit = "s"] = new RegExp(`^ *hold ${status} (\\d+)([smhd])$`, "m").exec(config) ?? [];
  return Number(count) * (SECONDS[unit] ?? NaN);
}

test.each(["HAProxy", "Caddy", "nginx", "Traefik"])("%s asks two workers of one region", (proxy) => {
  const sections = read("ops/guide/integrate/proxies.md").split(/^## /m);
  const section = sections.find((it) => it.startsWith(`${proxy}\n`)) ?? "";
  expect(agentsIn(blocksIn(section, "\\w+").join())).toEqual(["iad-1", "iad-2"]);
});

test("Envoy asks two workers of one region, and no xDS client asks a router", () => {
  const configs = read("infra/clients/envoy.yaml") + blocksIn(read("ops/guide/integrate/xds.md"), "json").join();
  expect(configs.match(/[\w-]+(?=\.internal, port_value: 18000)/g)).toEqual(["iad-1", "iad-2"]);
  expect(configs).not.toContain("global");
});

test("no proxy's configuration in the manual names a router", () => {
  const configs = blocksIn(manual, "(?:haproxy|caddy|nginx|dnsmasq)").join();
  expect(agentsIn(configs)).toEqual(["iad-1", "iad-2"]);
  // HAProxy has a section called `global`.
  expect(configs.replaceAll("global\n    user", "")).not.toMatch(/router|global/);
});

test("every HAProxy keeps its list for a day without an agent, and leaves a drained app within 30 seconds", () => {
  const configs = blocksIn(manual, "haproxy");
  expect(configs.length).toBeGreaterThanOrEqual(2);
  for (const config of configs) {
    expect(holdSeconds(config, "timeout"), config).toBeGreaterThanOrEqual(86_400);
    expect(holdSeconds(config, "refused"), config).toBeGreaterThanOrEqual(86_400);
    expect(holdSeconds(config, "other"), config).toBeLessThan(HOLD_OTHER_SECONDS_MAX);
    expect(holdSeconds(config, "nx"), config).toBeLessThan(HOLD_OTHER_SECONDS_MAX);
  }
});

test("every HAProxy holds an old machine for more than the three lookups that its replacement may need", () => {
  for (const config of blocksIn(manual, "haproxy")) {
    const lookupsMs = ["resolve", "retry"].map((it) => Number(new RegExp(`timeout ${it} (\\d+)ms`).exec(config)?.[1]));
    expect(holdSeconds(config, "obsolete") * 1000, config).toBeGreaterThan(3 * Math.max(...lookupsMs));
  }
});

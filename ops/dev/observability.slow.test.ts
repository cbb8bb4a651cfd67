/** Checks the alerts and the dashboard with Prometheus' own tool: every alert fires for its fault, and none for a healthy agent. */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { needs } from "@patina/base/testing";
import { expect, test } from "vitest";

const root = fileURLToPath(new URL("../..", import.meta.url));
const ALERTS = join(root, "infra/observability/alerts.yaml");
const alerts = readFileSync(ALERTS, "utf8");
const dashboard = execFileSync(process.execPath, [join(root, "infra/observability/dashboard.mjs")], {
  encoding: "utf8",
});
const { panels } = JSON.parse(dashboard) as { panels: { targets?: { expr: string }[] }[] };
const queries = panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));

/** By alert: a series, its values at a healthy agent, and with the fault. `a+b` begins at a, and grows by b each minute. */
const FAULTS: Readonly<Record<string, readonly [string, string, string]>> = {
  PatinaCheckpointBehind: ["patina_checkpoint_behind_seconds{}", "10+0", "0+60"],
  PatinaCheckpointOld: ["patina_checkpoint_age_seconds{}", "300+0", "0+60"],
  PatinaCheckpointUnverified: ["patina_checkpoint_verified_age_seconds{}", "86400+0", "93600+60"],
  PatinaCheckpointNotPruned: ['patina_checkpoint_failures_total{work="prune"}', "0+0", "0 1+0"],
  PatinaCheckpointFailing: ['patina_checkpoint_failures_total{work="take"}', "0 1+0", "0+1"],
  PatinaAgentDown: ["up{}", "1+0", "1 0+0"],
  PatinaNotSynced: ["patina_synced{}", "0 1+0", "0+0"],
  PatinaChangesMissing: ["patina_whole{}", "1+0", "0+0"],
  PatinaQuarantine: ["patina_quarantined_changes{}", "0+0", "2+0"],
  PatinaGossipRefused: ['patina_refused_total{reason="wrong-node"}', "0 3+0", "0+5"],
  PatinaDiskLow: ["patina_disk_free_bytes{}", "9000000000+0", "2000000000+0"],
  PatinaCopiesDiffer: ["patina_divergence_total{}", "0+0", "0+1"],
  PatinaCertificateExpires: ['patina_certificate_expires_timestamp_seconds{of="member"}', "2592000+0", "864000+0"],
  PatinaAuthorityExpires: ['patina_certificate_expires_timestamp_seconds{of="authority"}', "31536000+0", "2592000+0"],
  PatinaCredentialExpires: ['patina_findings{fault="expiring-tokens",level="warning"}', "0+0", "1+0"],
  PatinaSecurityFilesBad: ["patina_security_files_good{}", "1+0", "0+0"],
  PatinaCutOff: ["patina_peers_reachable{}", "2+0", "0+0"],
  PatinaProblem: ['patina_findings{fault="salvaged-rows",level="problem"}', "0+0", "1+0"],
  PatinaLeaseExpired: ['patina_conditions{finding="expired-lease",severity="problem"}', "0 1 0+0", "1+0"],
  PatinaSetupFault: ['patina_findings{fault="silent-seeds",level="warning"}', "0+0", "1+0"],
  PatinaAppDown: ["patina_down_apps{}", "0 1 0+0", "1+0"],
  PatinaAppFails: ["patina_failing_apps{}", "0 1 0+0", "1+0"],
  PatinaAppMostlyFails: ["patina_mostly_failing_apps{}", "0 1 0+0", "1+0"],
  PatinaOpenApi: ['patina_setup_faults{fault="open-api"}', "0+0", "1+0"],
  PatinaMemberDoubled: ["patina_doubled{}", "0+0", "1+0"],
  PatinaNothingForgotten: ["patina_stable_rounds{}", "0+1", "7+0"],
  PatinaRegionSilent: ['patina_regions{grade="stale"}', "0+0", "1+0"],
  PatinaPublicationsRefused: ['patina_publications_refused_total{reason="region-replaced"}', "0 1+0", "0+12"],
  PatinaXdsRefused: ["patina_xds_refusing_clients{}", "0+0", "1+0"],
  PatinaXdsUnserved: ["patina_xds_unserved_names_total{}", "0 1+0", "0+1"],
};
const ALWAYS = [
  ['patina_members{state="alive"}', "2+0"],
  ["patina_database_bytes{}", "1000000000+0"],
] as const;
/** Longer than any alert waits. */
const MINUTES = 65;

/** A test in which exactly this alert fires; none, if it is undefined. */
function caseOf(alert: string | undefined): object {
  const chosen = Object.entries(FAULTS).map(
    ([name, [series, good, bad]]) => [series, name === alert ? bad : good] as const,
  );
  const expr = 'count by (alertname) (ALERTS{alertstate="firing"})';
  const firing = alert === undefined ? [] : [{ labels: `{alertname="${alert}"}`, value: 1 }];
  return {
    interval: "1m",
    input_series: [...chosen, ...ALWAYS].map(([series, values]) => {
      return { series: series.replace("{", '{job="patina",instance="a",'), values: `${values}x${MINUTES}` };
    }),
    promql_expr_test: [{ expr, eval_time: `${MINUTES}m`, exp_samples: firing }],
  };
}

function promtool(command: string, document: object): string {
  const dir = mkdtempSync(join(tmpdir(), "patina-rules-"));
  try {
    writeFileSync(join(dir, "rules.json"), JSON.stringify(document));
    const { status, stdout, stderr } = spawnSync("promtool", [command, "rules", join(dir, "rules.json")], {
      encoding: "utf8",
    });
    return status === 0 ? "passed" : stdout + stderr;
  } finally {
    rmSync(dir, { recursive: true });
  }
}

test("alerts and panels use only metrics that agents have", () => {
  const expressions = [...[...alerts.matchAll(/expr: (.+)/g)].map(([, expression]) => String(expression)), ...queries];
  const named = expressions.flatMap((expression) => expression.match(/patina_\w+/g) ?? []);
  expect(named.length).toBeGreaterThanOrEqual(expressions.length);
  const source = ["packages/telemetry/src", "packages/features/src"]
    .flatMap((dir) => readdirSync(join(root, dir), { recursive: true }).map((file) => join(root, dir, String(file))))
    .filter((path) => /(metrics|gauges|feature)\.ts$/.test(path))
    .map((path) => readFileSync(path, "utf8"))
    .join("");
  expect(named.filter((name) => !source.includes(`"${name.replace(/_(bucket|count)$/, "")}"`))).toEqual([]);
});

test("every alert has a test and a remedy", () => {
  const rules = alerts.split("- alert: ").slice(1);
  expect(rules.map((rule) => rule.split("\n")[0])).toEqual(Object.keys(FAULTS));
  expect(rules.filter((rule) => !/description: \S/.test(rule))).toEqual([]);
});

test("each fault fires its alert and no other", needs("promtool"), () => {
  expect(promtool("test", { rule_files: [ALERTS], tests: [undefined, ...Object.keys(FAULTS)].map(caseOf) })).toBe(
    "passed",
  );
});

test("Prometheus accepts the queries of the dashboard", needs("promtool"), () => {
  const rules = queries.map((expr, at) => ({ record: `panel:${at}`, expr: expr.replaceAll("$__rate_interval", "1m") }));
  expect(promtool("check", { groups: [{ name: "panels", rules }] })).toBe("passed");
});

/** The limits in the guide equal those in the code. */
import { readFileSync } from "node:fs";
import { defaultAgentConfig } from "@patina/agent";
import { defaultApiLimits, defaultBodyBudget, defaultServerLimits, JSON_DEPTH_MAX } from "@patina/api";
import { APP_CHARS_MAX } from "@patina/base";
import { DEFAULT_S3_LIMITS } from "@patina/checkpoint";
import { agentConfigSchema } from "@patina/daemon";
import { defaultConsulLimits } from "@patina/features/consul";
import { defaultMembershipConfig } from "@patina/membership";
import { defaultLiveQueriesConfig, defaultReaderPoolConfig } from "@patina/queries";
import { defaultStoreLimits, schemaLimits } from "@patina/store";
import { defaultBorderConfig, defaultSummaryConfig } from "@patina/summary";
import { logLimits } from "@patina/telemetry";
import { defaultCatalogLimits, defaultViewConfig } from "@patina/view";
import { expect, test } from "vitest";

const LIMITS = {
  agent: defaultAgentConfig,
  api: defaultApiLimits,
  bodies: defaultBodyBudget,
  border: defaultBorderConfig,
  catalog: defaultCatalogLimits,
  consul: defaultConsulLimits,
  liveQueries: defaultLiveQueriesConfig,
  membership: defaultMembershipConfig,
  queries: defaultReaderPoolConfig,
  json: { depthMax: JSON_DEPTH_MAX },
  log: logLimits,
  names: {
    appCharsMax: APP_CHARS_MAX,
    workerCharsMax: longest((name) => agentConfigSchema.shape.worker.safeParse(name).success),
    regionCharsMax: longest((name) => agentConfigSchema.shape.cluster.safeParse({ name }).success),
  },
  s3: DEFAULT_S3_LIMITS,
  schema: schemaLimits,
  server: defaultServerLimits,
  store: defaultStoreLimits,
  summary: defaultSummaryConfig,
  view: defaultViewConfig,
};

function longest(isAccepted: (name: string) => boolean): number {
  return Array.from({ length: 1000 }, (_, length) => "a".repeat(length)).findLastIndex(isAccepted);
}

function written(name: string, value: number): string {
  if (name.endsWith("Ms")) return `${value / 1000} s`;
  if (name.endsWith("BytesPerSecond")) return `${value / (1 << 20)} MiB/s`;
  if (!name.endsWith("BytesMax")) return value.toLocaleString("en-US");
  if (value < 1 << 20) return `${value / (1 << 10)} KiB`;
  return value >= 1 << 30 ? `${value / (1 << 30)} GiB` : `${value / (1 << 20)} MiB`;
}

const page = readFileSync(new URL("../guide/reference/limits.md", import.meta.url), "utf8");
const rows = [...page.matchAll(/\| *([^|]+?) *\| `(\w+(?:\.\w+)+)` *\|/g)].map(
  ([, value, name]) => [name, value] as const,
);

test.each(rows)("%s is %s", (name = "", value) => {
  const limit = name.split(".").reduce((at: unknown, part) => (at as Record<string, unknown>)[part], LIMITS);
  expect(written(name, Number(limit))).toBe(value);
});

/** Serves a global agent's placement route over HTTP with regions that answer from memory, beside an empty route. */
import { type ExtraHandlers, type PortOptions, Guard, hashOf, serveApi } from "@patina/api";
import { addPlacementRoute, directPlacement, Resolver } from "@patina/global";
import { type InstanceRow, NOTHING_OFF, type RouterView } from "@patina/router";
import { Issuer } from "@patina/security/testing";
import { systemNow } from "@patina/system";
import { RouterMetrics } from "@patina/telemetry";
import { Hono } from "hono";
import { Registry } from "prom-client";
import type { HttpRate } from "../load/http-load.js";
import { type Figure, figure } from "../report.js";

/** What a server needs to accept a token over HTTPS, and the token. */
export async function accessOf(): Promise<{ readonly token: string; readonly extra: ExtraHandlers & PortOptions }> {
  const issuer = new Issuer(systemNow().wallMs);
  const credentials = await issuer.credentials(await issuer.authority("global"), { node: "0".repeat(32) });
  const { certificate: cert, key, ca } = credentials;
  const [id, none] = ["0".repeat(16), (): void => undefined];
  const token = `patina_${id}_${"a".repeat(43)}`;
  const stored = { id, name: "", right: "read", hash: hashOf(token), expiresMs: Infinity };
  const guard = new Guard({
    mode: "enforce",
    names: new Set(),
    tokenOf: () => stored,
    authoritiesOf: () => [],
    wallMs: () => systemNow().wallMs,
    now: systemNow,
    onRefused: none,
    onUnfit: none,
    onOperated: none,
  });
  return { token, extra: { guard, certificate: { cert, key, ca } } };
}

/** Serves `/` as an empty route, and the placements of a map in which every region has these machines. */
export async function startRouter(
  view: RouterView,
  machines: readonly InstanceRow[],
  extra: ExtraHandlers & PortOptions = {},
): ReturnType<typeof serveApi> {
  const none = (): number => 0;
  const resolver = new Resolver({
    view: () => view,
    switches: () => NOTHING_OFF,
    onDoubt: () => undefined,
    metrics: new RouterMetrics(new Registry(), { apps: none, quarantined: none, watchers: none }),
    ask: async (_plan, region) => ({ region, outcome: "here", generation: 1, machines: [...machines], ageMs: 0 }),
  });
  const app = new Hono();
  app.get("/", (c) => c.text("ok"));
  addPlacementRoute(app, resolver);
  return serveApi(app, { host: "127.0.0.1", port: 0 }, { direct: directPlacement(resolver), ...extra });
}

export function httpFigures(results: Record<"bareHttp" | "askHttp" | "keptHttp" | "tokenHttps", HttpRate[]>): Figure[] {
  const rates = (name: string, of: HttpRate[]) => {
    return { name, unit: "requests/s", values: of.map(({ perSecond }) => perSecond) };
  };
  const p99s = (name: string, of: HttpRate[]) => {
    return { name: `${name}, p99`, unit: "ms", values: of.map(({ p99Ms }) => p99Ms) };
  };
  const [bare, ask, kept] = [
    "bare hono route",
    "resolve over HTTP, regions asked in memory",
    "resolve over HTTP, kept",
  ];
  const [bareRate, bareP99] = [rates(bare, results.bareHttp), p99s(bare, results.bareHttp)];
  const keptRate = rates(kept, results.keptHttp);
  return [
    figure(rates("resolve over HTTPS with a token, kept", results.tokenHttps), { versus: keptRate, better: "more" }),
    figure(bareRate),
    figure(bareP99),
    figure(rates(ask, results.askHttp), { versus: bareRate, better: "more" }),
    figure(keptRate, { versus: bareRate, better: "more", goal: { of: "ratio", atLeast: 0.8 } }),
    // Half as good means twice as long.
    figure(p99s(kept, results.keptHttp), { versus: bareP99, better: "less", goal: { of: "ratio", atLeast: 0.5 } }),
  ];
}

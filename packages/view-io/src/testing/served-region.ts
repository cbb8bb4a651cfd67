/** One agent of a region that serves its feed on a real socket, and a router that follows it. Only the rows are in memory. */
import { type Port, serveApi } from "@patina/api";
import { defaultRouterConfig, Fib, type InstanceRow, NOTHING_OFF } from "@patina/placement";
import { type Router, startRouter } from "@patina/router";
import { systemNow } from "@patina/system";
import { type AppReply, defaultLinkConfig, defaultViewConfig, Feed, type RegionPart } from "@patina/view";
import { Hono } from "hono";
import { connectToRegions } from "../links/connect.ts";
import { LINK_PATH, linkSocket } from "../links/link-socket.ts";
import { systemClock as clock } from "../system-clock.ts";

export interface ServedRegion {
  readonly router: Router;
  readonly server: Port;
  /** Sets an app's machines, and adds it to the index. */
  readonly place: (app: string, machines: readonly InstanceRow[], more?: Partial<RegionPart>) => void;
  readonly close: () => Promise<void>;
}

export async function serveRegion(): Promise<ServedRegion> {
  const [fib, byApp] = [new Fib(), new Map<string, RegionPart>()];
  const replyOf = (app: string): AppReply<RegionPart> => ({
    app,
    part: byApp.get(app) ?? { generation: 1, class: null, machines: [] },
  });
  const feed = new Feed({
    clock,
    appsMax: Infinity,
    source: { replyOf, status: () => ({ generation: 1, lag_ms: 0 }) },
  });
  const server = await serveApi(
    new Hono(),
    { host: "127.0.0.1", port: 0 },
    { sockets: new Map([[LINK_PATH, linkSocket(feed)]]) },
  );
  const iad = { region: "iad", generation: 1, apps: 0, apis: [`http://127.0.0.1:${server.port}`] };
  const router = startRouter({
    clock,
    config: defaultRouterConfig,
    linkConfig: defaultLinkConfig,
    viewConfig: defaultViewConfig,
    connect: connectToRegions,
    map: () => ({ fib, regions: new Map([["iad", { ...iad, heartbeatMs: systemNow().wallMs }]]), complete: true }),
    switches: () => NOTHING_OFF,
    onCorrection: () => undefined,
  });
  return {
    router,
    server,
    place: (app, machines, more) => {
      byApp.set(app, { generation: 1, class: "serving", machines, ...more });
      feed.changed(app);
      if (fib.lookup(app).length > 0) return;
      fib.set(app, [{ region: "iad", class: "serving", generation: 1, highWater: 1n }]);
      router.source.onIndexEntriesChanged(app);
    },
    close: async () => {
      router.close();
      await server.close();
    },
  };
}

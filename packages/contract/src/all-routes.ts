/**
 * Collects the declarations of all routes of the HTTP API in one table, `API`. Servers register their handlers with its
 * entries, and clients call them, as in `client.call(API.listMembers)`. An agent serves only the routes of its tier
 * (regional agent or router) and of its enabled features.
 */
import type { Route } from "./route.ts";
import { accessRoutes } from "./routes/access.ts";
import { appRoutes } from "./routes/apps.ts";
import { clusterRoutes } from "./routes/cluster.ts";
import { dataRoutes } from "./routes/data.ts";
import { eventRoutes } from "./routes/events.ts";
import { healthRoutes } from "./routes/health.ts";
import { pageRoutes } from "./routes/page.ts";
import { recoveryRoutes } from "./routes/recovery.ts";
import { tierRoutes } from "./routes/tiers.ts";
import { timelineRoutes } from "./routes/timeline.ts";
import { workerRoutes } from "./routes/workers.ts";

export type Api = typeof appRoutes &
  typeof dataRoutes &
  typeof clusterRoutes &
  typeof workerRoutes &
  typeof recoveryRoutes &
  typeof accessRoutes &
  typeof eventRoutes &
  typeof timelineRoutes &
  typeof tierRoutes &
  typeof healthRoutes &
  typeof pageRoutes;

export const API: Api = {
  ...appRoutes,
  ...dataRoutes,
  ...clusterRoutes,
  ...workerRoutes,
  ...recoveryRoutes,
  ...accessRoutes,
  ...eventRoutes,
  ...timelineRoutes,
  ...tierRoutes,
  ...healthRoutes,
  ...pageRoutes,
};

/** The same routes under the headings of the manual's reference. */
export const ROUTES_BY_TOPIC: Readonly<Record<string, Readonly<Record<string, Route>>>> = {
  Apps: appRoutes,
  Data: dataRoutes,
  "Agents and members": clusterRoutes,
  "Workers and moves": workerRoutes,
  "Checkpoints and recovery": recoveryRoutes,
  Access: accessRoutes,
  Events: { ...eventRoutes, ...timelineRoutes },
  "Between the tiers": tierRoutes,
  Health: healthRoutes,
  "The dashboard": pageRoutes,
};

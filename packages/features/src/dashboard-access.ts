/** Decides whether an agent serves the web dashboard. The same rules apply to its files and to its data. */
import { AppError } from "@patina/base";
import { z } from "zod";
import type { RegionalContext } from "./context.ts";
import { notConfigured } from "./on-demand.ts";

export const uiSections = {
  ui: z
    .strictObject({
      enabled: z
        .boolean()
        .default(false)
        .describe("Serves the dashboard at `/ui/`. A worker does so only in a standalone fleet."),
    })
    .prefault({})
    .describe("The web dashboard."),
};

export function assertDashboardEnabled(isEnabled: boolean): void {
  if (!isEnabled) throw notConfigured("the dashboard", "ui.enabled");
}

/** A worker knows the whole fleet only if its region is the only one. Otherwise this throws, and names a router. */
export function assertStandalone({ daemon, standalone, routers = () => [] }: RegionalContext): void {
  if (standalone?.isStandalone() !== true) throw notStandalone(daemon.database.cluster.name, routers());
}

function notStandalone(region: string, [router]: readonly string[]): AppError {
  return new AppError(
    "switched-off",
    `this worker cannot answer for the whole fleet, because ${region} is not standalone`,
    {
      hint:
        router === undefined
          ? `Ask a router. If ${region} is your only region, set global.standalone = true on all of its workers.`
          : `Ask a router, such as ${router}.`,
    },
  );
}

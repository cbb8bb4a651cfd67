/** The reference pages that are written from the code. */
import { join } from "node:path";
import { CHECKOUT } from "@patina/testkit";
import { alertsPage } from "./alerts.ts";
import { commandsPage } from "./commands.ts";
import { configurationPage } from "./configuration.ts";
import { consulApiPage } from "./consul-api.ts";
import { errorsPage } from "./errors.ts";
import { findingsPage } from "./findings.ts";
import { metricsPage } from "./metrics.ts";
import { readOffers } from "./offers.ts";
import { routesPage } from "./routes.ts";

export const REFERENCE = join(CHECKOUT, "ops/guide/reference");

/** Returns each page's text by the name of its file. */
export async function referencePages(): Promise<Record<string, string>> {
  const offers = await readOffers();
  return {
    "alerts.md": alertsPage(),
    "commands.md": await commandsPage(),
    "configuration.md": configurationPage(),
    "consul-api.md": consulApiPage(),
    "errors.md": errorsPage(),
    "findings.md": findingsPage(),
    "metrics.md": metricsPage(offers),
    "routes.md": routesPage(offers),
  };
}

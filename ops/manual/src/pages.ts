/** The reference pages that are written from the code. */
import { join } from "node:path";
import { CHECKOUT } from "@patina/testkit";
import { alertsPage } from "./alerts.js";
import { commandsPage } from "./commands.js";
import { configurationPage } from "./configuration.js";
import { consulApiPage } from "./consul-api.js";
import { errorsPage } from "./errors.js";
import { findingsPage } from "./findings.js";
import { metricsPage } from "./metrics.js";
import { readOffers } from "./offers.js";
import { routesPage } from "./routes.js";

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

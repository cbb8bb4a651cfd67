/** `patina apps list`: every app with its health and its regions, the worst first. */
import { AppError } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { type AppState, causeText } from "@patina/health";
import { findRouter } from "@patina/operator";
import { type Command, Option } from "commander";
import { pc } from "../colours.js";
import { note, print, renderTable } from "../output.js";
import { askAnyUpgraded } from "./events.js";
import { type CommonOptions, fleetOf, withCommon } from "./options.js";

type Page = Answer<typeof API.listAppHealth>;

interface Flags extends CommonOptions {
  readonly limit: string;
  readonly after: string;
  readonly health?: string;
}

const COLOURS: Readonly<Record<AppState, (text: string) => string>> = {
  down: pc.red,
  degraded: pc.yellow,
  unknown: pc.dim,
  healthy: pc.green,
  standby: pc.dim,
};

export function addAppList(apps: Command): void {
  withCommon(apps.command("list").description("list every app with its health and its regions, the worst first"))
    .addOption(
      new Option("--health <which>", "only apps that are down, or also those that other regions serve").choices([
        "down",
        "hurt",
      ]),
    )
    .option("--limit <count>", "apps to show", "50")
    .option("--after <app>", "list the apps after this one", "")
    .action(listApps);
}

async function listApps(options: Flags): Promise<void> {
  const { limit, after, health } = options;
  const fleet = await fleetOf(options);
  const router = await findRouter(fleet);
  // Scripts page through the JSON by name, and an app's health may change between two pages.
  const order = options.output === "json" && health === undefined ? "name" : "health";
  const query = { limit, after, order, ...(health && { health }) };
  const page = await askAnyUpgraded(router, fleet.global, async (it) => it.callIfThere(API.listAppHealth, { query }));
  if (page === undefined && health !== undefined)
    throw new AppError("bad-request", "no router is new enough to know the health of apps", {
      hint: "Upgrade the routers, or leave out --health.",
    });
  const document = page ?? (await router.call(API.listIndexedApps, { query: { limit, after } }));
  print(options.output, document, () => renderTable(["app", "regions", "health"], document.apps.map(rowOf)));
  const { down, degraded, uncounted = [] } = page?.hurt ?? {};
  const hurt = (down?.count ?? 0) + (health === "hurt" ? (degraded?.count ?? 0) : 0);
  const more =
    health === undefined
      ? `${document.total} apps in total; continue with`
      : `${hurt} such apps; continue with --health ${health}`;
  if (document.next !== null) note(pc.dim(`${more} --after ${document.next}`));
  if (uncounted.length > 0)
    note(`${pc.yellow("warning")} more apps may be hurt in ${uncounted.join(", ")}, where not all are counted`);
}

function rowOf({
  app,
  regions,
  health = "unknown",
}: Omit<Page["apps"][number], "health"> & { readonly health?: AppState }): string[] {
  const places = regions.map(({ region, class: cls }) => (cls === "serving" ? region : `${region} (${cls})`));
  const causes = regions.flatMap(({ region, cause }) =>
    cause === undefined ? [] : `in ${region}, ${causeText(cause)}`,
  );
  return [app, places.join(" "), COLOURS[health](health) + (causes.length === 0 ? "" : `: ${causes.join("; ")}`)];
}

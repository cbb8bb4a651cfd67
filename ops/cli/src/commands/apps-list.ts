/** `patina apps list`: every app with its health and its regions, the worst first. */
import { type Answer, API } from "@patina/contract";
import { type AppState, causeText } from "@patina/health";
import { findFleetAgent } from "@patina/operator";
import { type Command, Option } from "commander";
import { pc } from "../colours.js";
import { note, print, renderTable } from "../output.js";
import { type CommonOptions, fleetToRead, withCommon } from "./options.js";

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
  const fleet = await fleetToRead(options);
  const agent = await findFleetAgent(fleet);
  // Scripts page through the JSON by name, and an app's health may change between two pages.
  const order = options.output === "json" && health === undefined ? "name" : "health";
  const query = { limit, after, order, ...(health && { health }) };
  const page = await agent.call(API.listAppHealth, { query });
  print(options.output, page, () => renderTable(["app", "regions", "health"], page.apps.map(rowOf)));
  const { down, degraded, uncounted } = page.hurt;
  const hurt = down.count + (health === "hurt" ? degraded.count : 0);
  const more =
    health === undefined
      ? `${page.total} apps in total; continue with`
      : `${hurt} such apps; continue with --health ${health}`;
  if (page.next !== null) note(pc.dim(`${more} --after ${page.next}`));
  if (uncounted.length > 0)
    note(`${pc.yellow("warning")} more apps may be hurt in ${uncounted.join(", ")}, where not all are counted`);
}

function rowOf({ app, regions, health }: Page["apps"][number]): string[] {
  const places = regions.map(({ region, class: cls }) => (cls === "serving" ? region : `${region} (${cls})`));
  const causes = regions.flatMap(({ region, cause }) =>
    cause === undefined ? [] : `in ${region}, ${causeText(cause)}`,
  );
  return [app, places.join(" "), COLOURS[health](health) + (causes.length === 0 ? "" : `: ${causes.join("; ")}`)];
}

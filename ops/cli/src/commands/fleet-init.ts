/** `patina fleet init` and `patina region add`: create the authorities of a fleet and of its regions. */
import { resolve } from "node:path";
import { AppError } from "@patina/base";
import { openObjectStore, type RetentionName } from "@patina/checkpoint";
import { GLOBAL_CLUSTER } from "@patina/fleet";
import { CLUSTER_NAME, FleetDir } from "@patina/provisioning";
import { pc } from "../colours.js";
import { note } from "../output.js";

export interface InitFlags {
  readonly region: readonly string[];
  readonly dir: string;
  readonly checkpoints?: string;
  readonly retention?: RetentionName | "none";
  readonly location: readonly string[];
}

/** Throws `fleet-unknown` instead of creating a second fleet in a wrong directory. */
export async function addRegions(flags: InitFlags): Promise<void> {
  new FleetDir(flags.dir).read();
  await init(flags);
}

export async function init({ region: regions, dir, checkpoints, retention, location }: InitFlags): Promise<void> {
  if (checkpoints !== undefined) openObjectStore(checkpoints); // Checks the URL, and makes no request.
  const wrong = regions.find((region) => !CLUSTER_NAME.test(region) || region === GLOBAL_CLUSTER);
  if (wrong !== undefined) {
    throw new AppError("bad-request", `${wrong} cannot be a region's name: use lower-case letters, digits and dashes`);
  }
  const fleet = new FleetDir(dir);
  const locations = Object.fromEntries(location.map((text) => locationIn(text, regions)));
  const { machines } = await fleet.init(regions, { checkpoints, retention, locations });
  note(
    `${dir} has the authorities of the global tier and of ${regions.join(", ")}. Back it up: without it, nobody can join.`,
  );
  if (machines.some(({ cluster }) => cluster === GLOBAL_CLUSTER)) {
    note(
      "Run `patina fleet renew --global` and join those hosts again, so that the global tier accepts the new regions.",
    );
  }
  note(pc.dim(`  patina fleet add NAME --global --address HOST\n  export PATINA_IDENTITY=${resolve(fleet.operator)}`));
}

function locationIn(text: string, regions: readonly string[]): [string, { lat: number; lon: number }] {
  const [, region = "", lat, lon] = /^(.+)=(-?[\d.]+),(-?[\d.]+)$/.exec(text) ?? [];
  const location = { lat: Number(lat), lon: Number(lon) };
  if (regions.includes(region) && Math.abs(location.lat) <= 90 && Math.abs(location.lon) <= 180)
    return [region, location];
  throw new AppError("bad-request", `--location ${text}: must be one of these regions, with latitude and longitude`, {
    hint: "Write --location iad=38.9,-77.5.",
  });
}

/** `patina region add`: adds a region to the fleet's directory. The code for keys loads only when it runs. */
import type { Command } from "commander";
import { withDir, withLocations } from "./dir-option.js";
import type { InitFlags } from "./fleet-init.js";
import { withRegions } from "./region-option.js";

export function addRegionAdd(region: Command): void {
  const command = region
    .command("add")
    .description("add a region to the fleet's directory, with its own authority, or take back its retirement");
  withLocations(withDir(withRegions(command, "the new region (repeatable)"))).action(async (flags: InitFlags) =>
    (await import("./fleet-init.js")).addRegions(flags),
  );
}

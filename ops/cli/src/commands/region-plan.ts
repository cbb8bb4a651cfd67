/** `patina region add|forget`: change the regions in the fleet's directory. The code for keys loads only when one of them runs. */
import type { Command, CommandOptions } from "commander";
import { withDir, withHostFiles, withLocations } from "./dir-option.js";
import type { FilesFlags } from "./fleet-keys.js";
import type { InitFlags } from "./fleet-init.js";
import { inRegion, withRegion, withRegions } from "./region-option.js";

export function addRegionAdd(region: Command): void {
  const command = region.command("add").description("add a region to the fleet's directory, with its own authority");
  withLocations(withDir(withRegions(command, "the new region (repeatable)"))).action(async (flags: InitFlags) =>
    (await import("./fleet-init.js")).addRegions(flags),
  );
}

export function addRegionForget(parent: Command, name: string, options?: CommandOptions): void {
  const command = parent
    .command(name, options)
    .description("first step of retiring a region: write host files with which the global tier refuses it");
  withHostFiles(withRegion(command)).action(
    inRegion(async (region, flags: FilesFlags) => (await import("./fleet-keys.js")).forgetRegion(region, flags)),
  );
}

/** In a sandbox: cuts the power of one host after another, and writes the results to a file. */
import { writeFileSync } from "node:fs";
import { Rng } from "@patina/base";
import { isInstalled } from "@patina/base/testing";
import { playInSandbox } from "@patina/testkit";
import { CONSUL } from "../../peers/consul.ts";
import { type Cut, Site } from "./site.ts";

const [file = "", size = "", count = "", seed = ""] = process.argv.slice(2);

async function play(dir: string): Promise<void> {
  const rng = new Rng(Number(seed));
  const cuts: Cut[] = [];
  await Site.with(dir, Number(size), isInstalled(CONSUL), async (site) => {
    while (cuts.length < Number(count)) cuts.push(await site.cutPower(rng));
  });
  writeFileSync(file, JSON.stringify(cuts));
}

await playInSandbox(`cutting the power of one of ${size} hosts`, play, process.stderr);

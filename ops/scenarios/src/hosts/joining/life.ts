/** Follows the pages about a fleet's life on running machines: new keys, and a region that is added, split off and retired. */
import { readFileSync } from "node:fs";
import { expectThat, manualBlocks } from "@patina/testkit";
import { type BareFleet, say } from "./bare-fleet.js";

export async function followLife(fleet: BareFleet): Promise<void> {
  await follow(fleet, "regions#Adding a region");
  await start(fleet, "syd-1", "far");

  await start(fleet, "iad-3", "parted");
  await follow(fleet, "regions#Splitting a region");
  const parted = await fleet.eventually(["apps", "resolve", "parted"], /ewr +parted-1 +started +iad-3/);
  expectThat(!/iad +parted-1/.test(parted), `the machine has left iad: ${parted}`);

  await follow(fleet, "regions#Retiring a region");
  const { status, stdout } = await fleet.attempt("apps", "resolve", "far");
  expectThat(status === 3, `the retired region's app is absent: ${stdout}`);

  const authority = (): string => readFileSync("patina-fleet/authorities/iad/ca.crt", "utf8");
  const before = authority();
  for (const section of ["Once a year", "After a key has leaked"]) await follow(fleet, `keys#${section}`);
  expectThat(!authority().includes(before), "the old authority is trusted no longer");
  await start(fleet, "iad-2", "rotated");
  await fleet.eventually(["verify", "--all"]);

  await fleet.patina("fleet", "rotate", "global");
  const early = await fleet.attempt("fleet", "rotate", "global");
  expectThat(early.status === 4 && early.stderr.includes("fra-2"), `a round waits for all machines: ${early.stderr}`);
  say("ok: regions were added, split and retired, and all keys of one were replaced");
}

/** Starts a machine of a new app at its worker's agent, and waits until routers find it. */
async function start(fleet: BareFleet, worker: string, app: string): Promise<void> {
  const region = worker.slice(0, 3);
  await fleet.eventually([
    "exec",
    "--region",
    region,
    `INSERT INTO machines (id, app, state) VALUES ('${app}-1', '${app}', 'started')`,
  ]);
  await fleet.eventually(["move", `${app}-1`, "--to", worker]);
  await fleet.eventually(["apps", "list"], new RegExp(`${app} +${region}`));
}

/** A command may have to wait until agents have loaded the files of the one before, as the pages say. */
async function follow(fleet: BareFleet, page: string): Promise<void> {
  say(`${page}:`);
  for (const line of manualBlocks(`operate/${page}`, "sh").flatMap((block) => block.trim().split("\n"))) {
    const [command = "", pipe] = line.replace(/ +#.*/, "").trim().split(" | ");
    say(`$ ${command}`);
    const stopped = /^ssh root@(\S+) systemctl disable --now patina-/.exec(command)?.[1];
    const [program, ...args] = command.split(" ");
    expectThat(stopped !== undefined || program === "patina", `this command cannot be followed: ${line}`);
    if (stopped !== undefined) await fleet.stop(stopped);
    else if (pipe === "deliver") await fleet.deliver(await fleet.eventually(args));
    else await fleet.eventually(args);
  }
}

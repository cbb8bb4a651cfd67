/** What each kind of random fault does to the fleet. */
import { setTimeout as delay } from "node:timers/promises";
import { must } from "@patina/base";
import { type Fleet, succeeds, until } from "@patina/testkit";
import type { Fault } from "../runner/plan.ts";
import type { Agent, Region } from "./agents.ts";
import type { Losses } from "./losses.ts";
import type { PlannedFault } from "./plan.ts";

const CLOCK_OFF_MAX_SECONDS = 8;
const LOSS_PERCENT = { from: 5, to: 30 };
/** A rolling restart waits this long for each agent, since another fault may keep it from becoming ready. */
const READY_WITHIN_MS = 10_000;
/** The agent of an old or lost disk is cut off for a while in this share of the cases. */
const CUT_OFF = 0.4;

interface Stage {
  readonly region: Region;
  readonly losses: Losses;
  readonly say: (line: string) => void;
}

export function faultOf(planned: PlannedFault, stage: Stage): Fault {
  const { region } = stage;
  const { fleet } = region;
  const { kind, amount } = planned;
  const agents = planned.agents.map((index) => must(region.agents[index], "an agent of the region"));
  const agent = must(agents[0], "an agent");
  const [{ host, name }, hosts] = [agent, agents.map((each) => each.host)];
  const dropping = (to: string, ...packets: Parameters<Fleet["drop"]>): Fault => {
    let heal: () => void;
    return { to, begin: () => (heal = fleet.drop(...packets)), end: () => heal() };
  };
  switch (kind) {
    case "kill":
      return killing([agent]);
    case "kill-all":
      return killing(agents);
    case "kill-router":
      return killing([region.router(amount)]);
    case "rolling-restart":
      return { to: namesOf(agents), begin: async () => restartInTurn(agents) };
    case "pause":
      return { to: name, begin: () => host.freeze(), end: () => host.thaw() };
    case "empty-disk":
      return emptyDisk(agent, planned, stage);
    case "old-disk":
      return oldDisk(agent, planned, stage);
    case "full-disk":
      return { to: name, begin: () => host.fillDisk(), end: () => host.freeDisk() };
    case "clock": {
      const seconds = Math.round((2 * amount - 1) * CLOCK_OFF_MAX_SECONDS) || 1;
      const to = `${name} with ${seconds} s`;
      return { to, begin: async () => host.setClock({ seconds }), end: async () => host.correctClock() };
    }
    case "partition": {
      const size = 1 + Math.floor(amount * (hosts.length - 1));
      const [left, right] = [hosts.slice(0, size), hosts.slice(size)];
      return dropping(`${namesOf(left)} | ${namesOf(right)}`, left, { to: right });
    }
    case "isolate":
      return dropping(name, [host]);
    case "one-way-cut": {
      const deaf = hosts.slice(1, amount < 0.5 ? 2 : undefined);
      return dropping(`${name} → ${namesOf(deaf)}`, [host], { to: deaf, oneWay: true });
    }
    case "cut-global":
      return dropping("the region", hosts);
    case "loss": {
      const percent = Math.round(LOSS_PERCENT.from + amount * (LOSS_PERCENT.to - LOSS_PERCENT.from));
      return dropping(`${percent} % of all packets`, fleet.hosts(), { to: fleet.hosts(), oneWay: true, percent });
    }
  }
}

function killing(agents: readonly Agent[]): Fault {
  return { to: namesOf(agents), begin: async () => Promise.all(agents.map(async (agent) => agent.restart("kill"))) };
}

/** The agent may have been cut off before, so that some writes were nowhere else. */
function emptyDisk(agent: Agent, { amount }: PlannedFault, { region, losses, say }: Stage): Fault {
  const lose = async (): Promise<void> => say(`${await losses.loseDisk(agent, "empty")} writes were only on that disk`);
  if (amount >= CUT_OFF) return { to: agent.name, begin: lose };
  let heal: () => void;
  const begin = (): unknown => (heal = cutFromPeers(agent, region));
  return { to: `${agent.name}, which is first cut off`, begin, end: async () => lose().then(heal) };
}

/** Copies the disk, lets the agent run on, and puts the copy back. The agent may be cut off at first. */
function oldDisk(agent: Agent, { amount, lastsMs }: PlannedFault, { region, losses, say }: Stage): Fault {
  const end = async (): Promise<void> => {
    const heal = amount < CUT_OFF ? cutFromPeers(agent, region) : undefined;
    const lost = await losses.loseDisk(agent, "putBack");
    say(`${lost} writes were only on the newer disk${heal === undefined ? "" : `, and ${agent.name} is cut off`}`);
    if (heal !== undefined) await delay(lastsMs).then(heal);
  };
  return { to: agent.name, begin: async () => agent.restart("kill", () => agent.disk.copy()), end };
}

async function restartInTurn(agents: readonly Agent[]): Promise<void> {
  for (const agent of agents) {
    await agent.restart("stop");
    await succeeds(until("ready", async () => (await agent.host.readiness()).ready, READY_WITHIN_MS));
  }
}

function cutFromPeers({ host }: Agent, { fleet }: Region): () => void {
  return fleet.drop([host], { to: fleet.peersOf(host) });
}

function namesOf(named: readonly { readonly name: string }[]): string {
  return named.map(({ name }) => name).join(", ");
}

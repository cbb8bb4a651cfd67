/** Causes one planned fault, and ends it after its time. */
import { setTimeout as delay } from "node:timers/promises";
import { type Undo, until } from "@patina/testkit";
import type { PlannedFault } from "./plan.js";
import type { Agent } from "./region/agent.js";
import type { Losses } from "./region/losses.js";
import type { Region } from "./region/region.js";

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

export async function playFault(fault: PlannedFault, { region, losses, say }: Stage): Promise<void> {
  const { kind, lastsMs, amount } = fault;
  const agents = fault.agents.map((index) => region.agent(index));
  const [agent, other] = [region.agent(fault.agents[0] ?? 0), region.agent(fault.agents[1] ?? 0)];
  const tell = (what: string): void => say(`${String(fault.number).padStart(2)} ${kind}: ${what}`);
  const during = `for ${(lastsMs / 1000).toFixed(1)} s`;
  const cut = async (what: string, ...undo: readonly Undo[]): Promise<void> => {
    tell(`${what} ${during}`);
    await delay(lastsMs);
    for (const end of undo) end();
  };
  switch (kind) {
    case "kill":
      tell(agent.name);
      return agent.whileDown(() => undefined);
    case "kill-all":
      tell(`${agents.length} agents`);
      return void (await Promise.all(agents.map(async (it) => it.whileDown(() => undefined))));
    case "rolling-restart":
      return restartInTurn(agents, tell);
    case "pause":
      tell(`${agent.name} ${during}`);
      agent.member.freeze();
      await delay(lastsMs);
      return agent.member.thaw();
    case "empty-disk":
      return emptyDisk(fault, { region, losses, say: tell });
    case "old-disk":
      return putBackOldDisk(fault, { region, losses, say: tell });
    case "full-disk":
      tell(`${agent.name} ${during}`);
      agent.disk.fill();
      await delay(lastsMs);
      return agent.disk.freeSpace();
    case "clock": {
      const offset = Math.round((2 * amount - 1) * CLOCK_OFF_MAX_SECONDS) || 1;
      const text = `${offset > 0 ? "+" : ""}${offset}`;
      tell(`${agent.name} is off by ${text} s ${during}`);
      agent.clock.set(offset * 1000);
      await delay(lastsMs);
      return agent.clock.set(0);
    }
    case "partition": {
      const size = 1 + Math.floor(amount * (agents.length - 1));
      const [left, right] = [agents.slice(0, size), agents.slice(size)];
      return cut(`${namesOf(left)} | ${namesOf(right)}`, ...cutBothWays(region, left, right));
    }
    case "isolate":
      return cut(agent.name, ...cutBothWays(region, [agent], [...region.others(agent), ...region.routers]));
    case "one-way-cut": {
      const deaf = amount < 0.5 ? [other] : region.others(agent);
      return cut(`${namesOf(deaf)} cannot hear ${agent.name}`, region.network.cut(portsOf([agent]), portsOf(deaf)));
    }
    case "kill-router": {
      const router = region.router(amount);
      tell(router.name);
      return router.whileDown(() => undefined);
    }
    case "cut-global":
      return cut("the region and the global tier", ...cutBothWays(region, region.agents, region.routers));
    case "loss": {
      const percent = Math.round(LOSS_PERCENT.from + amount * (LOSS_PERCENT.to - LOSS_PERCENT.from));
      return cut(`${percent} % of all packets`, region.network.losePackets(percent));
    }
  }
}

/** Empties the disk. The agent may have been cut off before, so that some writes were nowhere else. */
async function emptyDisk({ agents, lastsMs, amount }: PlannedFault, { region, losses, say }: Stage): Promise<void> {
  const agent = region.agent(agents[0] ?? 0);
  const isCutOff = amount < CUT_OFF;
  const undo = isCutOff ? cutBothWays(region, [agent], region.others(agent)) : [];
  if (isCutOff) await delay(lastsMs);
  const lost = await losses.emptyDisk(agent);
  for (const end of undo) end();
  say(
    `${agent.name}${isCutOff ? `, cut off for ${(lastsMs / 1000).toFixed(1)} s before` : ""}; ${lost} writes were only there`,
  );
}

/** Copies the disk, lets the agent run on, and puts the copy back. The agent may be cut off at first. */
async function putBackOldDisk(
  { agents, lastsMs, amount }: PlannedFault,
  { region, losses, say }: Stage,
): Promise<void> {
  const agent = region.agent(agents[0] ?? 0);
  await agent.whileDown(async () => agent.disk.copy());
  await delay(lastsMs);
  const isCutOff = amount < CUT_OFF;
  const undo = isCutOff ? cutBothWays(region, [agent], region.others(agent)) : [];
  const lost = await losses.putBackDisk(agent);
  const age = `${(lastsMs / 1000).toFixed(1)} s old`;
  say(
    `${agent.name}, ${age}${isCutOff ? `, cut off for ${(lastsMs / 1000).toFixed(1)} s` : ""}; ${lost} writes were only on the newer disk`,
  );
  if (!isCutOff) return;
  await delay(lastsMs);
  for (const end of undo) end();
}

async function restartInTurn(agents: readonly Agent[], say: (what: string) => void): Promise<void> {
  say(namesOf(agents));
  for (const agent of agents) {
    await agent.member.stop();
    await until("ready", async () => (await agent.readiness()).ready, READY_WITHIN_MS).catch(() => undefined);
  }
}

function cutBothWays(region: Region, left: readonly Agent[], right: readonly Agent[]): Undo[] {
  return [region.network.cut(portsOf(left), portsOf(right)), region.network.cut(portsOf(right), portsOf(left))];
}

function portsOf(agents: readonly Agent[]): number[] {
  return agents.map(({ member }) => member.port);
}

function namesOf(agents: readonly Agent[]): string {
  return agents.map(({ name }) => name).join(", ");
}

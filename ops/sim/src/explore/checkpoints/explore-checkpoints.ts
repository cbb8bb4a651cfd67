/**
 * Plays histories with checkpoints. After each step, the hosts must have what the model says, and a new host must get all that was
 * checkpointed. States are directories, so only those of one history are kept, and the next history reuses the steps that it shares.
 */
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "@patina/base";
import { SCRATCH_DIR } from "../../machine/scratch.ts";
import { Disks } from "./disks.ts";
import { after, BEGINNING, checkpointed, factOf, type History, idsIn, type Model } from "./model.ts";

export interface ExploredCheckpoints {
  /** False if the time ran out. */
  readonly isWhole: boolean;
  /** The histories that were played to their end without a problem. */
  readonly passed: number;
  /** Each with its history, the shortest first. */
  readonly problems: readonly string[];
}

interface PlayedStep {
  readonly step: string;
  readonly model: Model;
  readonly hasFailed: boolean;
}

export async function exploreCheckpoints(
  histories: readonly History[],
  isOver: () => boolean = () => false,
): Promise<ExploredCheckpoints> {
  const root = mkdtempSync(join(SCRATCH_DIR, "patina-explore-"));
  const dirAfter = (steps: number): string => join(root, String(steps));
  const played: PlayedStep[] = [];
  const problems: string[] = [];
  const play = async (step: string): Promise<void> => {
    const [before, dir] = [played.at(-1)?.model ?? BEGINNING, dirAfter(played.length + 1)];
    rmSync(dir, { recursive: true, force: true });
    cpSync(dirAfter(played.length), dir, { recursive: true });
    const problem = await problemAfter(new Disks(dir), before, step).catch(messageOf);
    played.push({ step, model: after(before, step), hasFailed: problem !== undefined });
    if (problem !== undefined) problems.push(`${played.map((it) => it.step).join(" · ")}: ${problem}`);
  };
  const isSound = (): boolean => played.every(({ hasFailed }) => !hasFailed);
  let passed = 0;
  try {
    await new Disks(dirAfter(0)).begin();
    for (const history of histories) {
      if (isOver()) break;
      while (played.some(({ step }, n) => step !== history[n])) played.pop();
      for (const step of history.slice(played.length)) if (isSound()) await play(step);
      if (isSound()) passed++;
    }
    return { isWhole: !isOver(), passed, problems: problems.sort((a, b) => a.length - b.length) };
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

async function problemAfter(disks: Disks, before: Model, step: string): Promise<string | undefined> {
  await disks.take(step, factOf(before, step));
  const model = after(before, step);
  const compared = model.hosts.map((facts, host) => ({ who: `host ${host}`, ids: disks.idsAt(host), facts }));
  if (model.stored !== before.stored)
    compared.push({ who: "a new host", ids: await disks.idsAtNewHost(), facts: checkpointed(model) });
  for (const { who, ids, facts } of compared) {
    const [has, needs] = [ids.join(" "), idsIn(facts).join(" ")];
    if (has !== needs) return `${who} has "${has}", not "${needs}"`;
  }
  return undefined;
}

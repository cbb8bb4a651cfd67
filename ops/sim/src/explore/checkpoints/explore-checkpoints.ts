/**
 * Tries every history of a scope with checkpoints. After each step, the hosts must have what the model says, and a new host must get all
 * that was checkpointed. States are directories, so the search goes depth first, and keeps only those of one history.
 */
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { messageOf } from "@patina/base";
import { Disks } from "./disks.js";
import { after, BEGINNING, checkpointed, type CheckpointScope, choicesOf, factOf, idsIn, type Model } from "./model.js";

export interface CheckpointSearch {
  readonly isOver?: () => boolean;
  /** Plays only these steps. */
  readonly only?: readonly string[];
}

export interface ExploredCheckpoints {
  readonly isWhole: boolean;
  readonly states: number;
  /** Each with its history, the shortest first. */
  readonly problems: readonly string[];
}

const NEW_HOST = 2;

export async function exploreCheckpoints(
  scope: CheckpointScope,
  { isOver = () => false, only }: CheckpointSearch = {},
): Promise<ExploredCheckpoints> {
  const root = mkdtempSync(join(tmpdir(), "patina-explore-"));
  const seen = new Set<string>();
  const problems: string[] = [];
  const visit = async (model: Model, history: readonly string[]): Promise<void> => {
    const depth = history.length;
    const dir = join(root, String(depth + 1));
    for (const step of only?.slice(depth, depth + 1) ?? choicesOf(model, scope)) {
      const next = after(model, step);
      if (isOver() || seen.has(JSON.stringify(next))) continue;
      seen.add(JSON.stringify(next));
      rmSync(dir, { recursive: true, force: true });
      cpSync(join(root, String(depth)), dir, { recursive: true });
      const problem = await problemAfter(new Disks(dir), model, step).catch(messageOf);
      if (problem === undefined) await visit(next, [...history, step]);
      else problems.push(`${[...history, step].join(" · ")}: ${problem}`);
    }
  };
  try {
    await new Disks(join(root, "0")).begin();
    await visit(BEGINNING, []);
    return { isWhole: !isOver(), states: seen.size, problems: problems.sort((a, b) => a.length - b.length) };
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

async function problemAfter(disks: Disks, before: Model, step: string): Promise<string | undefined> {
  await disks.take(step, factOf(before, step));
  const model = after(before, step);
  const expected = [...model.hosts];
  if (model.stored !== before.stored) {
    await disks.take(`lose ${NEW_HOST}`);
    expected.push(checkpointed(model));
  }
  for (const [host, facts] of expected.entries()) {
    const [has, needs] = [disks.idsAt(host).join(" "), idsIn(facts).join(" ")];
    if (has !== needs) return `host ${host} has "${has}", not "${needs}"`;
  }
  return undefined;
}

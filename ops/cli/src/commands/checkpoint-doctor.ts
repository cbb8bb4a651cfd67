/** `patina checkpoint doctor URL`: tests whether an object store is fit for checkpoints. */
import type { Command } from "commander";
import {
  examineStore,
  type Examination,
  findSettings,
  type ObjectStore,
  openObjectStore,
  type Probe,
} from "@patina/checkpoint";
import { newDbId, systemNow } from "@patina/system";
import { EXIT } from "@patina/base";
import { pc } from "../colours.js";
import { type OutputFormat, print, renderTable } from "../output.js";
import { outputOption } from "./output-option.js";

export function addCheckpointDoctor(checkpoint: Command): void {
  checkpoint
    .command("doctor")
    .description("test whether an object store can hold checkpoints")
    .argument("<url>", "s3://bucket/prefix?… or file:///directory")
    .addOption(outputOption())
    .action(examine);
}

async function examine(url: string, { output }: { output: OutputFormat }): Promise<void> {
  const wallMs = (): number => systemNow().wallMs;
  // An outage is a finding here.
  const open = (at: string): ObjectStore => openObjectStore(at, { wallMs, s3Limits: { outageMs: 0 } });
  const options = { wallMs, nonce: newDbId() };
  const examination = await examineStore(open(url), options);
  const other = examination.level === "unusable" ? await findSettings(url, open, options) : undefined;
  print(output, { ...examination, ...(other && { otherSettings: other }) }, () =>
    other === undefined ? tableOf(examination) : `${tableOf(examination)}\nWith other settings:\n${tableOf(other)}`,
  );
  if (examination.level === "unusable") process.exitCode = EXIT.findings;
}

const COLOURS: Record<Probe["verdict"], (text: string) => string> = { good: pc.green, advice: pc.yellow, bad: pc.red };

const LEVELS: Record<Examination["level"], string> = {
  "create-only": pc.green("fully usable: it supports create-only writes"),
  "rendezvous-only": pc.yellow("usable, with one restore at a time, because it lacks create-only writes"),
  unusable: pc.red("unusable: keep no checkpoints there"),
};

function tableOf({ store, level, probes }: Examination): string {
  const rows = probes.map(({ question, verdict, found }) => [question, COLOURS[verdict](verdict), found]);
  return `${renderTable(["probe", "verdict", "found"], rows)}${store} is ${LEVELS[level]}\n`;
}

/** What the tests of undos and replays share. All of them work on the region `iad`. */
import { type CommandResult, type Fleet, PATINA, type Started, startProgram } from "@patina/testkit";

/** Takes a checkpoint of everything written so far, and returns its id. */
export async function checkpointOf(fleet: Fleet): Promise<string> {
  await fleet.untilEqual("iad");
  const request = { method: "POST", timeoutMs: 120_000 } as const;
  return (await fleet.client("iad-1").request<{ id: string }>("/v1/checkpoints", request)).id;
}

/** Each row as one text, once all agents agree. */
export async function agreedRows(fleet: Fleet, sql: string): Promise<string[]> {
  await fleet.untilEqual("iad");
  return (await fleet.client("iad-1").query(sql)).rows.map((row) => row.join(" "));
}

/** The exit status of a command with `-o json`, and its rows by outcome. */
export function outcomesOf({ status, stdout, stderr }: CommandResult): Record<string, number> {
  if (stdout === "") throw new Error(stderr);
  const sums: Record<string, number> = { status };
  for (const { outcome, rows } of (JSON.parse(stdout) as { counts: { outcome: string; rows: number }[] }).counts)
    sums[outcome] = (sums[outcome] ?? 0) + rows;
  return sums;
}

/** What a killed command leaves in `TMPDIR` goes with the fleet. */
export function startPatina(fleet: Fleet, args: readonly string[], token?: string): Started {
  const caller =
    token === undefined
      ? {}
      : { PATINA_TOKEN: token, PATINA_IDENTITY: undefined, PATINA_CA: `${fleet.authority("iad")}/ca.crt` };
  return startProgram(process.execPath, [PATINA, ...args], { ...fleet.env, TMPDIR: fleet.dir, ...caller });
}

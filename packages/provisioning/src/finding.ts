/**
 * Defines the results of checking an agent's setup before it starts (see `check/check-agent.ts`). Each check returns a
 * list of findings instead of stopping at the first error, so that the operator sees everything that needs fixing at
 * once. These are not the findings that `patina status` reports about a running fleet.
 */
import { AppError, asAppError } from "@patina/base";

export interface Finding {
  /** The part that was checked, such as "certificate". */
  readonly what: string;
  /** `problem`: the agent would not start, or not work. `note`: something could not be checked, or is unusual. */
  readonly level: "problem" | "note";
  readonly text: string;
  readonly hint?: string | undefined;
}

export function problem(what: string, text: string, hint?: string): Finding {
  return { what, level: "problem", text, hint };
}

export function note(what: string, text: string): Finding {
  return { what, level: "note", text };
}

/** Runs one check, and converts any error into problems, so that the remaining checks still run. */
export async function catchAsFindings(
  what: string,
  check: () => Promise<readonly Finding[]>,
): Promise<readonly Finding[]> {
  try {
    return await check();
  } catch (thrown) {
    const { message, hint } = thrown instanceof AppError ? thrown : asAppError(thrown);
    return message.split("\n").map((text) => problem(what, text, hint));
  }
}

/**
 * Validates the rows that a region's publisher sends to a router, one per app. A row has the app's class (`serving` if
 * it has a started machine), and the latest timestamp of the app's data (`high_water`). The router writes the valid
 * rows, and returns the others with their reasons.
 */
import { APP_CHARS_MAX, appNameProblem } from "@patina/base";
import { sentStamp } from "@patina/contract";
import { z } from "zod";

/**
 * One published row; a null class withdraws the app. Rows are validated individually, so that one invalid name does not
 * block other apps.
 */
const placement = z.strictObject({
  app: z.string().refine((name) => appNameProblem(name) === undefined, {
    error: ({ input }) => appNameProblem(String(input)) ?? "",
  }),
  class: z.enum(["serving", "standby"]).nullable(),
  high_water: sentStamp(),
});

interface RefusedRow {
  readonly app: string;
  readonly reason: string;
}

export function validateRows(sent: readonly unknown[]): { rows: z.infer<typeof placement>[]; refused: RefusedRow[] } {
  const rows: z.infer<typeof placement>[] = [];
  const refused: RefusedRow[] = [];
  for (const row of sent) {
    const parsed = placement.safeParse(row);
    if (parsed.success) rows.push(parsed.data);
    else {
      const { app } = (row ?? {}) as { readonly app?: unknown };
      refused.push({ app: String(app).slice(0, APP_CHARS_MAX), reason: parsed.error.issues[0]?.message ?? "" });
    }
  }
  return { rows, refused };
}

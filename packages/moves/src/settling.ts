/** The result of planning how to finish or cancel ("settle") a machine's move: the next step, or an obstacle. */
import type { MoveStep, Stepping } from "./steps.js";

export type Settling =
  | Stepping
  /** Several regions have different machines with this id. */
  | { readonly kind: "ambiguous"; readonly regions: readonly string[] }
  /** The region has another app's machine with this id, or still needs that app's note. */
  | { readonly kind: "occupied"; readonly region: string }
  /**
   * `region` has an old row, and the new one was deleted in `home` before the move had ended. `revival` makes the old
   * row count again.
   */
  | { readonly kind: "orphaned"; readonly region: string; readonly home: string; readonly revival: MoveStep }
  /** The next step depends on a region that has not answered. */
  | { readonly kind: "unread" };

/**
 * The requests that `DeltaThread` sends to its worker thread. `take-delta` writes the rows that have changed since a
 * checkpoint to a file, and `count-beyond` only counts them. `since` is that checkpoint's version vector, which maps
 * each writer to its transaction numbers, such as `1-40,42`.
 */
export type DeltaRequest =
  | { readonly kind: "take-delta"; readonly since: Readonly<Record<string, string>>; readonly deltaPath: string }
  | { readonly kind: "count-beyond"; readonly since: Readonly<Record<string, string>> };

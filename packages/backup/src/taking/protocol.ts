/** Requests to the delta thread. `since`: the versions held, by origin, as `1-40,42`. */
export type DeltaRequest =
  | { readonly kind: "take-delta"; readonly since: Readonly<Record<string, string>>; readonly deltaPath: string }
  | { readonly kind: "count-beyond"; readonly since: Readonly<Record<string, string>> };

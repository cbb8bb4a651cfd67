/**
 * Says what callers without a credential can do at a `[corrosion]` listener that other hosts reach at another address
 * than the API's. Unlike other listeners, it inherits anonymous access there.
 */
import { agentConfigSchema, anonymousRight } from "@patina/daemon";
import { isLoopback, tryParseAddress } from "@patina/system";
import { z } from "zod";
import type { Finding } from "../finding.ts";

/** The subject of the note that a listener refuses anonymous queries. `patina fleet upgrade` selects the note by it. */
export const ANONYMOUS_CLIENTS = "anonymous clients";

export const anonymousSqlSections = z.looseObject({
  api: agentConfigSchema.shape.api,
  corrosion: z.record(z.string(), z.string()),
});

export function checkAnonymousSql({ api, corrosion }: z.infer<typeof anonymousSqlSections>): Finding[] {
  if (corrosion["token"] !== undefined) return [];
  return ["address", "postgres_address"].flatMap((key): Finding[] => {
    const address = corrosion[key];
    if (address === undefined || isLoopback(tryParseAddress(address)?.host ?? "")) return [];
    const right = anonymousRight(api, { address, inheritsAnywhere: true });
    if (right === anonymousRight(api, { address })) return [];
    if (right === "discover") return api.access === "enforce" ? [refusedQueriesNote(key, address)] : [];
    const text = `corrosion.${key}: every host that reaches ${address} can run SQL queries without a credential, because api.anonymous = "${api.anonymous}" grants read there`;
    return [{ what: "access", level: "note", text, hint: "Set corrosion.token, or listen on a loopback address." }];
  });
}

function refusedQueriesNote(key: string, address: string): Finding {
  return {
    what: ANONYMOUS_CLIENTS,
    level: "note",
    text: `corrosion.${key}: queries at ${address} need a token, because api.anonymous = "discover" does not allow them`,
    hint: 'Give these clients a token with the read permission, or set api.anonymous = "read".',
  };
}

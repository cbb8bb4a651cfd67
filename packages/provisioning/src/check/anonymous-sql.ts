/**
 * Warns about a `[corrosion]` listener at which other hosts can run SQL queries without a credential. Unlike other
 * listeners, it inherits anonymous access at any address, and even turns `discover` into `read`.
 */
import { agentConfigSchema, anonymousRight } from "@patina/daemon";
import { isLoopback, tryParseAddress } from "@patina/system";
import { z } from "zod";
import type { Finding } from "../finding.ts";

export const anonymousSqlSections = z.looseObject({
  api: agentConfigSchema.shape.api,
  corrosion: z.record(z.string(), z.string()),
});

export function checkAnonymousSql({ api, corrosion }: z.infer<typeof anonymousSqlSections>): Finding[] {
  if (corrosion["token"] !== undefined) return [];
  return ["address", "postgres_address"].flatMap((key): Finding[] => {
    const address = corrosion[key];
    if (address === undefined || isLoopback(tryParseAddress(address)?.host ?? "")) return [];
    if (anonymousRight(api, { address, inheritsAnywhere: true }) === anonymousRight(api, { address })) return [];
    const text = `corrosion.${key}: every host that reaches ${address} can run SQL queries without a credential, because api.anonymous = "${api.anonymous}" grants read there`;
    return [{ what: "access", level: "note", text, hint: "Set corrosion.token, or listen on a loopback address." }];
  });
}

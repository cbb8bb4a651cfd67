/**
 * Describes the sender of an API request who holds a certificate's private key. To an agent of `iad`, another
 * agent of `iad` is a _member_, an agent of another cluster is a _guest_, and a person or program is a _client_.
 */
import { judgeCertificate, type ParsedCertificate } from "@patina/security";
import { isLevel } from "../rights.ts";
import type { Identified, IdentifierOptions } from "./credential-rules.ts";

/** Judges the certificate now. During a long request, the caller's `whyEnded` judges it again. */
export function certificateCaller(certificate: ParsedCertificate, rules: IdentifierOptions): Identified {
  const verdict = judgeAndRecordUse(certificate, rules);
  if ("refused" in verdict) return verdict;
  const { name, right = "", cluster, node, id } = verdict.owner;
  const isAgent = node !== undefined;
  return {
    name,
    level: isLevel(right) ? right : undefined,
    isMember: isAgent && cluster === rules.cluster,
    isGuest: isAgent && cluster !== rules.cluster,
    cluster,
    node,
    ids: [id],
    whyEnded: () => {
      const current = judgeAndRecordUse(certificate, rules);
      return "refused" in current ? current.refused : undefined;
    },
  };
}

function judgeAndRecordUse(certificate: ParsedCertificate, rules: IdentifierOptions) {
  const verdict = judgeCertificate(certificate, { kind: "caller", cluster: rules.cluster }, rules, rules.wallMs());
  if ("owner" in verdict && verdict.owner.node === undefined) {
    const { id, name } = verdict.owner;
    rules.onUsed?.({ kind: "certificate", id, name, fromMs: certificate.validFromMs, endMs: verdict.expiresMs });
  }
  return verdict;
}

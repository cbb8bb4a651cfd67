/** Looks for a URL under which an unusable S3 server can hold checkpoints after all. */
import { AppError } from "@patina/base";
import type { ObjectStore } from "../object-store.js";
import { withSettings } from "../s3/s3-url.js";
import type { Examination } from "./examination.js";
import { type ExamineStore, examineStore } from "./examine-store.js";

/** The safer ones first. Each addresses the same bucket at the same server. */
const SETTINGS: readonly Readonly<Record<string, string>>[] = [
  { checksums: "required" },
  { create_only: "0" },
  { checksums: "required", create_only: "0" },
];

/** The examination of the first URL that works; undefined if none does. */
export async function findSettings(
  url: string,
  open: (url: string) => ObjectStore,
  { wallMs, nonce }: ExamineStore,
): Promise<Examination | undefined> {
  if (!/^s3:/i.test(url)) return undefined;
  const { searchParams: given } = new URL(url);
  // Amazon respects every condition, so a failure there has another cause, which these settings would only hide.
  if (!given.has("endpoint")) return undefined;
  const present = new Map([["checksums", "required"], ...given]);
  for (const [n, settings] of SETTINGS.entries()) {
    if (Object.entries(settings).some(([name, value]) => present.get(name) === value)) continue;
    try {
      const found = await examineStore(open(withSettings(url, settings)), { wallMs, nonce: `${nonce}${n}` });
      if (found.level !== "unusable") return found;
    } catch (thrown) {
      if (!(thrown instanceof AppError)) throw thrown;
    }
  }
  return undefined;
}

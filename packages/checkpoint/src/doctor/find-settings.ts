/**
 * Some S3-compatible servers work only with extra settings in the store's URL, such as `create_only=0`. When `patina
 * checkpoint doctor` finds a store unusable, this file repeats the tests with those settings, so that the command can
 * suggest a URL that works.
 */
import { AppError } from "@patina/base";
import type { ObjectStore } from "../object-store.ts";
import { withSettings } from "../s3/s3-url.ts";
import type { Examination } from "./examination.ts";
import { type ExamineStore, examineStore } from "./examine-store.ts";

/** The URL settings to try, safest first. None of them changes the server or the bucket. */
const SETTINGS: readonly Readonly<Record<string, string>>[] = [
  { checksums: "required" },
  { create_only: "0" },
  { checksums: "required", create_only: "0" },
];

/** Returns the test results for the first URL that works, or undefined if none does. */
export async function findSettings(
  url: string,
  open: (url: string) => ObjectStore,
  { wallMs, nonce }: ExamineStore,
): Promise<Examination | undefined> {
  if (!/^s3:/i.test(url)) return undefined;
  const { searchParams: urlSettings } = new URL(url);
  // A URL without an endpoint means Amazon, which supports conditional writes. A failure there has another cause, which
  // these settings would only hide.
  if (!urlSettings.has("endpoint")) return undefined;
  // Skip settings that are already in effect. With an endpoint, `checksums=required` is the default.
  const currentSettings = new Map([["checksums", "required"], ...urlSettings]);
  for (const [n, settings] of SETTINGS.entries()) {
    if (Object.entries(settings).some(([name, value]) => currentSettings.get(name) === value)) continue;
    try {
      const examination = await examineStore(open(withSettings(url, settings)), { wallMs, nonce: `${nonce}${n}` });
      if (examination.level !== "unusable") return examination;
    } catch (thrown) {
      // A store error only means that these settings do not work either.
      if (!(thrown instanceof AppError)) throw thrown;
    }
  }
  return undefined;
}

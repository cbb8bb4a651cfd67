/**
 * The dashboard panel that previews restoring a region to the chosen checkpoint (backup): how many rows that would
 * undo, how much each worker would download, and the command to run. A running region is rolled back, and a region that
 * is down is restored. The panel itself changes nothing.
 */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { RestorePoint, RestorePoints, RestorePreview } from "../../overview-documents.ts";
import { clock, count, duration, size } from "../format.ts";
import { usePolled } from "./data.ts";
import { Facts, Panel } from "./parts.tsx";

export function Preview(props: {
  region: string;
  isDown: boolean;
  /** The API path of the region's list of checkpoints. */
  path: string;
  chosen: RestorePoint;
  /** The age of the chosen checkpoint. */
  ageMs: number;
  /** The region's last test restore. */
  lastDrill: RestorePoints["lastDrill"];
}): JSX.Element {
  const { region, isDown, path, chosen, ageMs, lastDrill } = props;
  const polled = usePolled<RestorePreview>(`${path}/${chosen.id}`, 30_000);
  const [copied, setCopied] = useState("");
  // `isCurrent` is false while the data still belongs to the previously chosen checkpoint.
  const preview = polled.isCurrent ? polled.data : undefined;
  // `beyond` counts each table's rows that were written after the checkpoint, and is null if the region is down.
  // Patina's internal tables are left out of the sum.
  const undoneRows =
    preview?.beyond &&
    Object.entries(preview.beyond).reduce((sum, [table, rows]) => sum + (table.startsWith("_patina") ? 0 : rows), 0);
  const command = isDown
    ? `patina region restore --region ${region} --from ${chosen.id}`
    : `patina region rollback --region ${region} --to ${chosen.id}`;
  return (
    <Panel title={`Restore to ${clock(chosen.atMs)}`} aside={polled.error?.text}>
      <Facts
        kind="figures"
        facts={[
          ["Goes back", duration(ageMs)],
          ["Undoes", typeof undoneRows === "number" ? count(undoneRows, "row") : "unknown"],
          ["Each worker fetches", preview ? size(preview.storedBytes) : "unknown"],
          ["Test restore took", lastDrill ? `${(lastDrill.tookMs / 1000).toFixed(1)} s` : "unknown"],
        ]}
      />
      <div class="command">
        <code>{command}</code>
        {isSecureContext && (
          <button onClick={() => void navigator.clipboard.writeText(command).then(() => setCopied(command))}>
            {copied === command ? "Copied" : "Copy"}
          </button>
        )}
      </div>
      <p class="note">
        {isDown && "Restore a region only if its data is lost: after a network partition, it recovers by itself. "}
        {!isDown && "A rollback keeps leased machines as they are, although their rows are counted here. "}
        This page changes nothing. Add <code>--dry-run</code> to see the plan first.
      </p>
    </Panel>
  );
}

import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import { formatNumber } from "./format.ts";

export interface Column<Row> {
  readonly title: ComponentChildren;
  readonly cell: (row: Row) => ComponentChildren;
  /** A `number` is aligned to the right. Only `text` may wrap. */
  readonly kind?: "number" | "text" | "narrow";
}

const pageRows = 100;

/** page.css has the same width. */
const phone = matchMedia("(max-width: 600px)");

/** The titles of the columns that a phone shows first, after the one that names the row. */
const urgentTitles: readonly ComponentChildren[] = [
  "Id",
  "State",
  "Last error",
  "Dead",
  "Failed",
  "Share failed",
  "Ready",
  "Held back by",
  "Next",
];

/** The columns in the order that suits the width of the screen. */
function useOrder<Row>(columns: readonly Column<Row>[]): readonly Column<Row>[] {
  const [isPhone, setPhone] = useState(phone.matches);
  useEffect(() => {
    const update = (): void => setPhone(phone.matches);
    phone.addEventListener("change", update);
    return () => phone.removeEventListener("change", update);
  }, []);
  if (!isPhone) return columns;
  const urgent = urgentTitles.flatMap((title) => columns.filter((it) => it.title === title));
  return [...new Set([...columns.slice(0, 1), ...urgent, ...columns])];
}

/** A table in pages of 100 rows. On a narrow screen it scrolls sideways, also by keyboard. */
export function Table<Row>(props: {
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  readonly keyOf: (row: Row) => string;
}) {
  const { label, rows, keyOf } = props;
  const columns = useOrder(props.columns);
  const [wantedPage, setPage] = useState(0);
  const lastPage = Math.max(0, Math.ceil(rows.length / pageRows) - 1);
  const page = Math.min(wantedPage, lastPage);
  const shown = rows.slice(page * pageRows, (page + 1) * pageRows);
  return (
    <>
      <div class="card scroll" role="region" aria-label={label} tabIndex={0}>
        <table>
          <thead>
            <tr>
              {columns.map(({ title, kind }) => (
                <th scope="col" class={kind}>
                  {title}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {shown.map((row) => (
              <tr key={keyOf(row)}>
                {columns.map(({ cell, kind }) => (
                  <td class={kind}>{cell(row)}</td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {lastPage > 0 && (
        <div class="pager">
          <span class="muted">
            {page * pageRows + 1} to {page * pageRows + shown.length} of {formatNumber(rows.length)}
          </span>
          <button type="button" disabled={page === 0} onClick={() => setPage(page - 1)}>
            Previous
          </button>
          <button type="button" disabled={page === lastPage} onClick={() => setPage(page + 1)}>
            Next
          </button>
        </div>
      )}
    </>
  );
}

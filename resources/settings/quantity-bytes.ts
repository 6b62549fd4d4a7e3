const unitBytes: Readonly<Record<string, number>> = {
  "": 1,
  Ki: 2 ** 10,
  Mi: 2 ** 20,
  Gi: 2 ** 30,
};

/** Parses a byte quantity such as `256Mi`, `64Ki` or `1048576`. Returns NaN if it is malformed. */
export function quantityBytes(text: string): number {
  const [, amount, unit = ""] = /^([0-9]{1,15})(Ki|Mi|Gi)?$/.exec(text) ?? [];
  return Number(amount) * (unitBytes[unit] ?? Number.NaN);
}

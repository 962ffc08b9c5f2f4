const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];

/** Formats a size for reading, such as `1.5 MiB`. */
export function formatBytes(bytes: number): string {
  const exponent = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${Number((bytes / 1024 ** exponent).toFixed(1))} ${units[exponent]}`;
}

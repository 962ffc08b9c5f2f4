import { type Base, type Catalog, overlaps } from '../target/catalog.ts';
import type { Inspector } from '../target/inspector.ts';
import { readContent, writeContent } from '../target/journal-object.ts';
import type { ObjectWriter } from '../target/objects.ts';
import { HiddenEntries, ignoreNewerState } from './hidden-entries.ts';

/**
 * Makes earlier bases usable again after the base at `index` has replaced their lost objects. Each
 * replacement is stored once more under the oldest state that already hides the entries in its holes.
 */
export async function backdateReplacements(
  inspector: Inspector,
  writer: ObjectWriter,
  catalog: Catalog,
  index: number,
): Promise<void> {
  const load = (base: Base): Promise<HiddenEntries | undefined> =>
    HiddenEntries.load(inspector, catalog, base).catch(ignoreNewerState);
  const replacer = catalog.listedBases.find(base => base.index === index);
  if (replacer === undefined) return;
  const pending = new Set(catalog.journal.filter(({ stateIndex }) => stateIndex === index));
  let newest: HiddenEntries | undefined;
  for (const base of catalog.listedBases.filter(base => base.index < index)) {
    const lost = catalog.listLostEntries(base);
    const needed = catalog
      .listHistory(base.index)
      .filter(object => pending.has(object) && lost.some(span => overlaps(span, object)));
    if (needed.length === 0) continue;
    newest ??= await load(replacer);
    const earlier = await load(base);
    for (const object of (earlier && (await newest?.selectUnchanged(earlier, needed))) ?? []) {
      const content = await readContent(inspector, object);
      if (content !== undefined) await writeContent(writer, { ...content, stateIndex: base.index });
      pending.delete(object);
    }
  }
}

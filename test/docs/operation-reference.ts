import { noResultBytes } from '../../src/machines/contract/memory-estimate.ts';
import * as presets from '../../src/machines/contract/when-full.ts';
import { machines } from '../../src/machines/runtime/registry.ts';
import { code, codeList, renderTable } from './markdown.ts';

type WhenFull = presets.WhenFull<never>;

const levelWords = 'from level 9';
const remedyWords = new Map<unknown, string>([
  [presets.refused.isRemedy, 'no'],
  [presets.remedy.isRemedy, 'yes'],
  [presets.maintenanceRemedy.isRemedy, levelWords],
]);
const quotaWords = new Map<unknown, string>([
  [presets.refused.quotaFactor, 'applies'],
  [presets.remedy.quotaFactor, 'exempt'],
  [presets.maintenanceRemedy.quotaFactor, `exempt ${levelWords}`],
]);

const describeWhenFull = ({ isRemedy, quotaFactor, recordRoom }: WhenFull): string[] => [
  remedyWords.get(isRemedy) ?? 'own rule',
  quotaWords.get(quotaFactor) ?? 'own rule',
  code(recordRoom),
];

/** The table of docs/internals/operations.md. */
export function renderOperations(): string[] {
  const rows = machines.flatMap(({ name, operations }) => {
    // Operations of one machine with equal rules share a row.
    const groups = new Map<string, { names: string[]; cells: string[] }>();
    for (const [key, rule] of Object.entries(operations)) {
      const cells = [
        `${rule.since}${rule.inputLevel === undefined ? '' : '+'}`,
        code(rule.proposedBy),
        rule.isAudited ? 'yes' : 'no',
        ...describeWhenFull(rule.whenFull),
        rule.resultBytes === noResultBytes ? 'fixed' : 'variable',
      ];
      const names = groups.get(cells.join())?.names ?? [];
      groups.set(cells.join(), { names: [...names, `${name}.${key}`], cells });
    }
    return [...groups.values()].map(({ names, cells }) => [codeList(names), ...cells]);
  });
  const columns = [
    'Operation',
    'Level',
    'Proposer',
    'Audited',
    'Essential',
    'Quota',
    'Record',
    'Result',
  ];
  return [renderTable(columns, rows)];
}

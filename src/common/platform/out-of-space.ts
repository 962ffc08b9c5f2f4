/** Whether a system error means a full disk or an exceeded disk quota. */
export const isOutOfSpaceCode = (error: unknown): boolean =>
  ['ENOSPC', 'EDQUOT'].includes((error as NodeJS.ErrnoException).code ?? '');

import { isCompact, type TreeNode } from './topology.ts';

export type Point = { readonly x: number; readonly y: number };
/** An SVG path, and the point on it that carries a label. */
export type Curve = { readonly path: string; readonly label: Point };

export type TreeGeometry = {
  readonly height: number;
  readonly cardWidth: number;
  readonly cardHeight: number;
  /** The top left corner of each server's card. */
  readonly corners: ReadonlyMap<string, Point>;
  /** Returns the curve along which entries flow from a source to the server that pulls them. */
  connect(source: Point, target: Point): Curve;
  /** Returns a curve between any two cards that passes outside them. */
  bypass(first: Point, second: Point): Curve;
};

type Node = TreeNode<{ readonly id: string }>;

type Spacing = { readonly cardHeight: number; readonly rowGap: number };
type Card = { readonly cardWidth: number; readonly cardHeight: number };

const fullSpacing: Spacing = { cardHeight: 104, rowGap: 24 };
/** Cards of a single line. */
const compactSpacing: Spacing = { cardHeight: 30, rowGap: 5 };
const cardWidthMin = 184;
const cardWidthMax = 216;
const columnGapMin = 64;
const columnGapMax = 150;
/** Space around the cards for the curves that bypass them. */
const margin = 44;
const heightMin = 2 * fullSpacing.cardHeight + fullSpacing.rowGap + 2 * margin;
const indent = 36;
const listCardWidthMax = 320;
const listPadding = 16;

/** Lays out a forest from left to right, or as an indented list if `width` is too small for that. */
export function layOutTree(nodes: readonly Node[], width: number): TreeGeometry {
  const depth = Math.max(0, ...nodes.map(node => node.depth));
  const columnCount = Math.max(2, depth + 1);
  const widthNeeded = columnCount * (cardWidthMin + columnGapMin) - columnGapMin + margin;
  const spacing = isCompact(nodes.length) ? compactSpacing : fullSpacing;
  return width >= widthNeeded
    ? layOutColumns(nodes, width, depth, spacing)
    : layOutList(nodes, width, depth, spacing);
}

function layOutColumns(
  nodes: readonly Node[],
  width: number,
  depth: number,
  { cardHeight, rowGap }: Spacing,
): TreeGeometry {
  const usableWidth = width - margin;
  const cardWidth = Math.min(cardWidthMax, (usableWidth - depth * columnGapMin) / (depth + 1));
  const freeWidth = usableWidth - (depth + 1) * cardWidth;
  const centredGap = (freeWidth - margin) / Math.max(1, depth);
  const gap = Math.min(columnGapMax, Math.max(columnGapMin, centredGap));
  const left = Math.min(freeWidth - depth * gap, (freeWidth + margin - depth * gap) / 2);
  const treeHeight =
    Math.max(0, ...nodes.map(({ row }) => row)) * (cardHeight + rowGap) + cardHeight;
  const height = Math.max(heightMin, treeHeight + 2 * margin);
  const getCorner = (node: Node): Point => ({
    x: left + node.depth * (cardWidth + gap),
    y: (height - treeHeight) / 2 + node.row * (cardHeight + rowGap),
  });
  return {
    height,
    cardWidth,
    cardHeight,
    corners: new Map(nodes.map(node => [node.member.id, getCorner(node)])),
    connect(source, target) {
      const start = { x: source.x + cardWidth, y: source.y + cardHeight / 2 };
      const end = { x: target.x - 2, y: target.y + cardHeight / 2 };
      const x = (start.x + end.x) / 2;
      const curve = createCurve(start, { x, y: start.y }, { x, y: end.y }, end);
      // Halfway along, the labels of adjacent small cards would overlap.
      return isCompact(nodes.length) ? { ...curve, label: { x: end.x - 22, y: end.y } } : curve;
    },
    bypass: (first, second) =>
      first.x === second.x
        ? bypassRight(first, second, { cardWidth, cardHeight })
        : bypassBelow(first, second, { cardWidth, cardHeight }),
  };
}

function layOutList(
  nodes: readonly Node[],
  width: number,
  depth: number,
  { cardHeight, rowGap }: Spacing,
): TreeGeometry {
  const usableWidth = width - margin - depth * indent;
  const cardWidth = Math.min(listCardWidthMax, Math.max(cardWidthMin, usableWidth));
  const left = Math.max(0, usableWidth - cardWidth) / 2;
  const step = cardHeight + rowGap;
  return {
    height: nodes.length * step - rowGap + 2 * listPadding,
    cardWidth,
    cardHeight,
    corners: new Map(
      nodes.map((node, index) => [
        node.member.id,
        { x: left + node.depth * indent, y: listPadding + index * step },
      ]),
    ),
    connect(source, target) {
      const x = source.x + 13;
      const y = target.y + cardHeight / 2;
      const path = `M${x},${source.y + cardHeight}V${y - 8}q0,8 8,8H${target.x - 2}`;
      return { path, label: { x, y: isCompact(nodes.length) ? y : y - 34 } };
    },
    bypass: (first, second) => bypassRight(first, second, { cardWidth, cardHeight }),
  };
}

function bypassRight(first: Point, second: Point, { cardWidth, cardHeight }: Card): Curve {
  const start = { x: first.x + cardWidth, y: first.y + cardHeight / 2 };
  const end = { x: second.x + cardWidth, y: second.y + cardHeight / 2 };
  const x = Math.max(start.x, end.x) + margin - 6;
  return createCurve(start, { x, y: start.y }, { x, y: end.y }, end);
}

function bypassBelow(first: Point, second: Point, { cardWidth, cardHeight }: Card): Curve {
  const start = { x: first.x + cardWidth / 2, y: first.y + cardHeight };
  const end = { x: second.x + cardWidth / 2, y: second.y + cardHeight };
  const y = Math.max(start.y, end.y) + margin + 8;
  return createCurve(start, { x: start.x, y }, { x: end.x, y }, end);
}

/** Creates a cubic Bézier curve with its label halfway along. */
function createCurve(start: Point, first: Point, second: Point, end: Point): Curve {
  const getMiddle = (axis: keyof Point): number =>
    (start[axis] + 3 * first[axis] + 3 * second[axis] + end[axis]) / 8;
  const rest = [first, second, end].map(({ x, y }) => `${x},${y}`).join(' ');
  return {
    path: `M${start.x},${start.y}C${rest}`,
    label: { x: getMiddle('x'), y: getMiddle('y') },
  };
}

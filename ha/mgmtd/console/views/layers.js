// SPDX-License-Identifier: GPL-2.0-or-later
// Layout of a directed graph in rows: every edge points downwards, unless it closes a cycle.

const GAP_X = 20;
const MARGIN = 8;
const SWEEPS = 4;

/**
 * Place boxes {id, width, height} and edges {from, to, width, height}; an edge's size is that of its label.
 *
 * Boxes take the even rows. An edge gets a waypoint in each row that it crosses, and its label is the first one, so
 * neither labels nor lines cover a box. Returns {width, height, boxes, edges}: boxes gain their centre (x, y); edges
 * gain `label` (a centre) and `points`, which lead from `from` to `to`.
 */
export function layOut(boxes, edges) {
  const places = new Map(boxes.map((box) => [box.id, { ...box, above: [], below: [] }]));
  const reversed = backEdges(boxes, edges);
  const ends = (edge) => (reversed.has(edge) ? [edge.to, edge.from] : [edge.from, edge.to]);
  const ranks = rank(boxes, edges.map(ends));
  const rows = [];
  const put = (place, row) => (rows[row] ??= []).push(Object.assign(place, { row }));
  for (const place of places.values()) put(place, 2 * ranks.get(place.id));
  const chains = edges.map((edge) => {
    const [top, bottom] = ends(edge).map((id) => places.get(id));
    const chain = [top];
    for (let row = top.row + 1; row < bottom.row; row++) {
      const size = chain.length === 1 ? { width: edge.width, height: edge.height } : { width: 0, height: 0 };
      chain.push({ ...size, above: [], below: [] });
      put(chain.at(-1), row);
    }
    chain.push(bottom);
    chain.slice(1).forEach((place, index) => {
      place.above.push(chain[index]);
      chain[index].below.push(place);
    });
    return chain;
  });
  const width = spread(rows);
  const height = stack(rows);
  return {
    width,
    height,
    boxes: [...places.values()],
    edges: edges.map((edge, index) => {
      const points = route(chains[index]);
      return { ...edge, label: chains[index][1], points: reversed.has(edge) ? points.reverse() : points };
    }),
  };
}

/** Return the edges that close a cycle in a depth-first search. */
function backEdges(boxes, edges) {
  const outgoing = new Map(boxes.map((box) => [box.id, []]));
  for (const edge of edges) outgoing.get(edge.from).push(edge);
  const [found, open, seen] = [new Set(), new Set(), new Set()];
  const visit = (id) => {
    if (seen.has(id)) return;
    seen.add(id);
    open.add(id);
    for (const edge of outgoing.get(id)) {
      if (open.has(edge.to)) found.add(edge);
      else visit(edge.to);
    }
    open.delete(id);
  };
  for (const box of boxes) visit(box.id);
  return found;
}

/** Return each box's layer: the longest path to it. A box without incoming edges sits just above its targets. */
function rank(boxes, pairs) {
  const ranks = new Map();
  const rankOf = (id) => {
    if (!ranks.has(id)) {
      ranks.set(id, Math.max(0, ...pairs.filter(([, to]) => to === id).map(([from]) => rankOf(from) + 1)));
    }
    return ranks.get(id);
  };
  for (const box of boxes.filter((each) => rankOf(each.id) === 0)) {
    const targets = pairs.filter(([from]) => from === box.id).map(([, to]) => ranks.get(to));
    if (targets.length) ranks.set(box.id, Math.min(...targets) - 1);
  }
  return ranks;
}

/** Set x so that each place is near the mean of its neighbours, which also removes crossings. Return the width. */
function spread(rows) {
  for (const row of rows) pack(row, () => 0);
  for (let sweep = 0; sweep <= SWEEPS; sweep++) {
    const [order, side] = sweep % 2 ? [[...rows].reverse(), "below"] : [rows, "above"];
    for (const row of order) pack(row, (place) => (place[side].length ? mean(place[side].map(({ x }) => x)) : place.x));
  }
  const all = rows.flat();
  const left = Math.min(...all.map((place) => place.x - place.width / 2)) - MARGIN;
  for (const place of all) place.x -= left;
  return Math.max(...all.map((place) => place.x + place.width / 2)) + MARGIN;
}

function pack(row, wantedOf) {
  const wanted = new Map(row.map((place) => [place, wantedOf(place)]));
  row.sort((a, b) => wanted.get(a) - wanted.get(b));
  let free = -Infinity;
  for (const place of row) {
    place.x = Math.max(wanted.get(place), free + place.width / 2);
    free = place.x + place.width / 2 + GAP_X;
  }
  const drift = mean(row.map((place) => place.x - wanted.get(place)));
  for (const place of row) place.x -= drift;
}

/** Set y, leaving more room above and below a row whose lines run far sideways. Return the height. */
function stack(rows) {
  let y = MARGIN;
  for (const row of rows) {
    const sideways = Math.max(0, ...row.flatMap((place) => place.above.map((other) => Math.abs(other.x - place.x))));
    if (row !== rows[0]) y += Math.min(64, 24 + sideways / 8);
    const height = Math.max(...row.map((place) => place.height));
    for (const place of row) Object.assign(place, { y: y + height / 2, rowHeight: height });
    y += height;
  }
  return y + MARGIN;
}

/** Return the corners of an edge: it passes each row vertically, and meets a box on the side that it comes from. */
function route(chain) {
  const port = (box, next, sign) => {
    const reach = box.width / 2 - 16;
    return { x: box.x + Math.max(-reach, Math.min(reach, (next.x - box.x) / 4)), y: box.y + (sign * box.height) / 2 };
  };
  const middle = chain.slice(1, -1).flatMap(({ x, y, rowHeight }) => [-1, 1].map((sign) => ({ x, y: y + (sign * rowHeight) / 2 })));
  return [port(chain[0], chain[1], 1), ...middle, port(chain.at(-1), chain.at(-2), -1)];
}

function mean(numbers) {
  return numbers.reduce((sum, each) => sum + each, 0) / numbers.length;
}

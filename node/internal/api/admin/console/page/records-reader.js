// The requests of the view of records. The node works for about a second on each, so a search is a loop of requests,
// which ends with the view.

import { attempt, get, post } from "./api.js";
import { state } from "./state.js";

const pageSize = 50;
const maxShown = 500;
const maxNotes = 10;
const maxSearchBytes = 1024 ** 3; // a search then asks whether to go on
const followPause = 1_000;
const followWait = 5_000;
const auditedFollowing = 300_000; // each request is a line in the audit stream

export const placeOf = (record) => `${record.partition}/${record.offset}`;

const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

// Reader has the records that the view shows, and calls draw after each change.
export class Reader {
  #draw;
  #path;
  #running = new AbortController();

  constructor(topic, draw) {
    this.topic = topic;
    this.#path = `v1/topics/${encodeURIComponent(topic)}`;
    this.#draw = draw;
  }

  #reset(query) {
    this.query = query;
    this.records = [];
    this.skipped = [];
    this.opened = new Set(); // the places of the records whose details are shown
    this.next = null;
    this.hasAnswer = false;
    this.found = 0;
    this.total = 0;
    this.remaining = 0;
    this.scannedBytes = 0;
  }

  // run ends the present work, and does another one. The work must change nothing once its signal is aborted.
  async #run(work, isFollowing = false) {
    this.#running.abort();
    this.#running = new AbortController();
    const { signal } = this.#running;
    Object.assign(this, { isBusy: true, isFollowing, error: null });
    this.#draw();
    await work(signal);
    if (!signal.aborted) this.stop();
  }

  // ask returns a page, or nothing after an error or an abort.
  async #ask(query, signal) {
    const request = () => post(`${this.#path}/records/read`, { body: JSON.stringify(query), signal });
    const { answer, error } = await attempt(request);
    if (signal.aborted) return null;
    this.error = error;
    if (error) return null;
    this.hasAnswer = true;
    this.total = answer.total;
    this.remaining = answer.remaining;
    this.scannedBytes += answer.scanned_bytes;
    this.found += answer.records.length;
    this.#note(answer.skipped ?? [], !query.cursor);
    return answer;
  }

  // note keeps what the pages have said of missing records. Each page names the partitions that wait, and a first page
  // those that the read leaves out. They come first, so that the limit never hides them.
  #note(skipped, isFirstPage) {
    const kept = this.skipped.filter((known) => !known.waiting && !(isFirstPage && known.unavailable));
    const isSame = (a, b) => a.partition === b.partition && a.from === b.from && a.why === b.why;
    const all = [...kept, ...skipped.filter((gap) => !kept.some((known) => isSame(known, gap)))];
    const gaps = all.filter((gap) => !gap.unavailable).slice(-maxNotes);
    this.skipped = [...all.filter((gap) => gap.unavailable).slice(0, maxNotes), ...gaps];
    for (const { partition, from } of skipped.filter((gap) => gap.replaced)) {
      this.records = this.records.filter((record) => record.partition !== partition || record.offset < from);
    }
  }

  async #readPage(signal) {
    const wanted = this.found + pageSize;
    const mostBytes = this.scannedBytes + maxSearchBytes;
    do {
      const page = await this.#ask({ ...this.query, cursor: this.next ?? "", limit: wanted - this.found }, signal);
      if (!page) return;
      this.records = [...this.records, ...page.records].slice(-maxShown);
      this.next = page.next;
      this.#draw();
    } while (this.next && this.found < wanted && this.scannedBytes < mostBytes);
  }

  async #followLog(signal) {
    const { partition, search } = this.query;
    const until = state.sender?.audited ? Date.now() + auditedFollowing : Infinity;
    let cursor = "";
    while (!signal.aborted && Date.now() < until) {
      // Without a search, the view begins with the newest records. It also returns to them when it has fallen behind,
      // and while its cursor lacks a partition.
      const lacksPartition = this.skipped.some((gap) => gap.unavailable && !gap.waiting);
      const fromNewest = !search && (!cursor || this.remaining > 0 || lacksPartition);
      const query = fromNewest ? { from: "newest" } : { from: "end", cursor, wait_ms: followWait };
      const page = await this.#ask({ ...query, partition, search, limit: pageSize }, signal);
      if (!page && !this.error?.passing) return;
      if (page && fromNewest) {
        cursor = page.newer;
        this.records = page.records;
        this.remaining = 0;
      } else if (page) {
        cursor = page.next;
        this.records = [...page.records.reverse(), ...this.records].slice(0, maxShown);
      }
      this.#draw();
      if (!page || !this.remaining) await pause(followPause);
    }
  }

  start(query) {
    this.#reset(query);
    this.#run((signal) => this.#readPage(signal));
  }

  more() {
    if (!this.isBusy) this.#run((signal) => this.#readPage(signal));
  }

  follow() {
    this.#reset(this.query);
    this.#run((signal) => this.#followLog(signal), true);
  }

  stop() {
    this.#running.abort();
    if (this.isFollowing) this.hasAnswer = false; // its figures describe no search of the whole log
    this.isBusy = false;
    this.isFollowing = false;
    this.#draw();
  }

  close() {
    this.#running.abort();
    this.#draw = () => {};
  }

  toggle(record) {
    if (!this.opened.delete(placeOf(record))) this.opened.add(placeOf(record));
    this.#draw();
  }

  // complete replaces a record that is cut by the whole one.
  async complete(record) {
    const { answer, error } = await attempt(() => get(`${this.#path}/partitions/${record.partition}/records/${record.offset}`));
    this.records = this.records.map((shown) => (shown === record ? (answer ?? { ...record, fault: error.message }) : shown));
    this.#draw();
  }
}

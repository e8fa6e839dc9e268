// The requests of the view of records. The node works for about a second on each, so a search is a loop of requests,
// which ends with the view.

import { attempt, get, post } from "./api.js";
import { followLog } from "./records-follow.js";

export const pageSize = 50;
export const maxShown = 500;
const maxNotes = 10;
const maxSearchBytes = 1024 ** 3; // a search then asks whether to go on
const firstRetryDelay = 1_000;
const maxRetryDelay = 30_000;

export const placeOf = (record) => `${record.partition}/${record.offset}`;

export const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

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
    this.first = 0; // the index of the first record that is shown
    this.skipped = [];
    this.remarks = new Set(); // about what following has left out, and why it has ended
    this.opened = new Set(); // the places of the records whose details are shown
    this.next = null;
    this.hasAnswer = false;
    this.isComplete = false; // only a page without a cursor is evidence for "all" and "none"
    this.hasFollowed = false;
    this.total = 0;
    this.remaining = 0;
    this.scannedBytes = 0;
  }

  get shown() {
    return this.records.slice(this.first, this.first + maxShown);
  }

  // lacksRecords says whether the read has left out a partition or some offsets.
  get lacksRecords() {
    return this.skipped.some((gap) => !gap.replaced);
  }

  draw() {
    this.#draw();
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

  // request returns a page or an error, and changes nothing.
  request(query, signal) {
    return attempt(() => post(`${this.#path}/records/read`, { body: JSON.stringify(query), signal }));
  }

  // ask returns a page of the read itself. It repeats a request whose error may pass, and returns nothing after another
  // error or an abort.
  async ask(query, signal) {
    for (let delay = firstRetryDelay; !signal.aborted; delay = Math.min(2 * delay, maxRetryDelay)) {
      const { answer, error } = await this.request(query, signal);
      if (signal.aborted) break;
      this.error = error;
      if (answer) {
        this.hasAnswer = true;
        this.total = answer.total;
        this.remaining = answer.remaining;
        this.scannedBytes += answer.scanned_bytes;
        this.note(answer.skipped ?? [], !query.cursor);
        return answer;
      }
      if (!error.passing) break;
      this.#draw();
      await pause(delay);
    }
    return null;
  }

  // note keeps what the pages have said of missing records. Each page names the partitions that wait, and a first page
  // those that the read leaves out. They come first, so that the limit never hides them.
  note(skipped, isFirstPage) {
    const kept = this.skipped.filter((known) => !known.waiting && !(isFirstPage && known.unavailable));
    const isSame = (a, b) => a.partition === b.partition && a.from === b.from && a.why === b.why;
    const all = [...kept, ...skipped.filter((gap) => !kept.some((known) => isSame(known, gap)))];
    this.skipped = [...all.filter((gap) => gap.unavailable), ...all.filter((gap) => !gap.unavailable).slice(-maxNotes)];
    for (const { partition, from } of skipped.filter((gap) => gap.replaced)) {
      this.records = this.records.filter((record) => record.partition !== partition || record.offset < from);
    }
  }

  async #readPage(signal) {
    const wanted = pageSize * (Math.floor(this.records.length / pageSize) + 1);
    const mostBytes = this.scannedBytes + maxSearchBytes;
    do {
      const page = await this.ask({ ...this.query, cursor: this.next ?? "", limit: wanted - this.records.length }, signal);
      if (!page) return;
      this.records = [...this.records, ...page.records];
      this.next = page.next;
      this.isComplete = !page.next;
      if (page.records.length) this.first = maxShown * Math.floor((this.records.length - 1) / maxShown);
      this.#draw();
    } while (this.next && this.records.length < wanted && this.scannedBytes < mostBytes);
  }

  start(query) {
    this.#reset(query);
    this.#run((signal) => this.#readPage(signal));
  }

  // refuse shows why the choices of the user make no query.
  refuse(query, message) {
    this.#reset(query);
    this.error = { message };
    this.stop();
  }

  // more goes on where the read has stopped. Following has read only new records, so after it the read begins again.
  more() {
    if (this.hasFollowed) this.start(this.query);
    else if (!this.isBusy) this.#run((signal) => this.#readPage(signal));
  }

  // turn shows the rows before or after the present ones.
  turn(direction) {
    this.first += direction * maxShown;
    this.#draw();
  }

  follow() {
    this.#reset(this.query);
    this.hasFollowed = true;
    this.#run((signal) => followLog(this, signal), true);
  }

  stop() {
    this.#running.abort();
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

"""Finds the entries in an undamaged folder of wal_storage, and damages files. See docs/internals/formats.md."""

import struct
from dataclasses import dataclass
from pathlib import Path

PAGE_BYTES = 4096
HEADER = struct.Struct("<16xIB3xQQ")  # length of the data, type, term, index
ENTRY_TYPES = (1, 2, 3)
TRUNCATION = 66
START = 67
PADDING = 68
END_MARKER = 69


@dataclass(frozen=True)
class Record:
    file: Path
    begin: int
    end: int
    type: int
    index: int
    data: bytes

    def flip_bit(self) -> None:
        """Damages the data, or the header if there is none."""
        flip_bit(self.file, self.begin + (HEADER.size + len(self.data) // 2 if self.data else 0))


def segments(folder: Path) -> list[Path]:
    return sorted(folder.glob("*.wal"))


def records(folder: Path) -> list[Record]:
    found = []
    for file in segments(folder):
        content = file.read_bytes()
        begin = 0
        while any(content[begin:begin + HEADER.size]):
            length, kind, _, index = HEADER.unpack_from(content, begin)
            data_begin = begin + HEADER.size
            end = data_begin + (length + 7) // 8 * 8
            if kind == END_MARKER:
                break
            if kind != PADDING:
                found.append(Record(file, begin, end, kind, index, content[data_begin:data_begin + length]))
            begin = end
    return found


def end(folder: Path) -> tuple[Path, int]:
    """Returns the file and the position at which the next write of an aligned log begins."""
    last = records(folder)[-1]
    return last.file, (last.end + HEADER.size + PAGE_BYTES - 1) // PAGE_BYTES * PAGE_BYTES


def entries(folder: Path) -> dict[int, Record]:
    """Returns the entries of the log by index, without those that a truncation or a snapshot has removed."""
    log: dict[int, Record] = {}
    for record in records(folder):
        if record.type in ENTRY_TYPES:
            log[record.index] = record
        elif record.type == TRUNCATION:
            log = {index: entry for index, entry in log.items() if index < record.index}
        elif record.type == START:
            log = {index: entry for index, entry in log.items() if index > record.index}
    return log


def entry_with(folder: Path, text: str) -> Record:
    """Returns the first entry whose command contains the text."""
    return next(entry for entry in entries(folder).values() if text.encode() in entry.data)


def overwrite(file: Path, offset: int, content: bytes) -> None:
    with file.open("r+b") as stream:
        stream.seek(offset)
        stream.write(content)


def flip_bit(file: Path, offset: int, bit: int = 0) -> None:
    with file.open("rb") as stream:
        stream.seek(offset)
        byte = stream.read(1)[0]
    overwrite(file, offset, bytes([byte ^ 1 << bit]))


def zero_page(file: Path, offset: int) -> None:
    """Zeroes the page that contains the offset. The file keeps its size."""
    begin = offset // PAGE_BYTES * PAGE_BYTES
    overwrite(file, begin, bytes(min(PAGE_BYTES, file.stat().st_size - begin)))

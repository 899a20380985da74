cimport cython

from engine.raft.codec cimport Received
from engine.raft.group cimport Group
from engine.raft.outbox cimport Outbox


cdef class Dispatcher:
    cdef dict _groups
    cdef bint _is_turn_scheduled
    cdef object _loop
    cdef Outbox _outbox
    cdef list _scheduled
    cdef object _wakeups

    cpdef schedule(self, Group group)

    @cython.locals(deferred=dict, received=Received, group=Group)
    cpdef deliver(self, sender, list messages, admits)

    cdef _schedule_turn(self)

    @cython.locals(scheduled=list, group=Group)
    cpdef _turn(self)

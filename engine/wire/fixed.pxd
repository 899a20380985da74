# What fixed.py does, for compiled modules: `cimport engine.wire.fixed as fixed` beside their plain import.

cdef extern from *:
    """
    #include <stdint.h>
    #include <string.h>
    static int rpk_is_little(void) { const uint16_t one = 1; return *(const unsigned char *)&one; }
    static inline int16_t rpk_get16(const unsigned char *p) {
        uint16_t v; memcpy(&v, p, 2); return (int16_t)(rpk_is_little() ? __builtin_bswap16(v) : v);
    }
    static inline int32_t rpk_get32(const unsigned char *p) {
        uint32_t v; memcpy(&v, p, 4); return (int32_t)(rpk_is_little() ? __builtin_bswap32(v) : v);
    }
    static inline int64_t rpk_get64(const unsigned char *p) {
        uint64_t v; memcpy(&v, p, 8); return (int64_t)(rpk_is_little() ? __builtin_bswap64(v) : v);
    }
    static inline void rpk_put32(unsigned char *p, int32_t value) {
        uint32_t v = (uint32_t)value; v = rpk_is_little() ? __builtin_bswap32(v) : v; memcpy(p, &v, 4);
    }
    static inline void rpk_put64(unsigned char *p, int64_t value) {
        uint64_t v = (uint64_t)value; v = rpk_is_little() ? __builtin_bswap64(v) : v; memcpy(p, &v, 8);
    }
    """
    short rpk_get16(const unsigned char *p) noexcept nogil
    int rpk_get32(const unsigned char *p) noexcept nogil
    long long rpk_get64(const unsigned char *p) noexcept nogil
    void rpk_put32(unsigned char *p, int value) noexcept nogil
    void rpk_put64(unsigned char *p, long long value) noexcept nogil

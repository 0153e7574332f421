/* How many columns text takes on the screen, as wcwidth's wcswidth() counts it since cqlsh pads
 * with that: by clusters rather than by code points, so that an emoji made of several, a flag, or a
 * consonant with its vowel sign count as the one sign that they are. Widths of code points are
 * utf8proc's, but for those where the two disagree or that are newer than Debian's utf8proc
 * (Unicode 16 and 17): Unicode's EastAsianWidth.txt and DerivedGeneralCategory.txt decide. */
#include "client/format/format_priv.h"

#include <utf8proc.h>

struct exception {
    uint32_t first, last;
    int width;
};
static const struct exception exceptions[] = {
    {0x5C8, 0x5C9, 0},     {0x600, 0x605, 1},     {0x6DD, 0x6DD, 1},     {0x70F, 0x70F, 1},
    {0x890, 0x891, 1},     {0x897, 0x897, 0},     {0x8E2, 0x8E2, 1},     {0xB53, 0xB54, 0},
    {0x1160, 0x11FF, 0},   {0x1ACF, 0x1AF0, 0},   {0x2065, 0x2065, 0},   {0x2630, 0x2637, 2},
    {0x268A, 0x268F, 2},   {0x2FFC, 0x2FFF, 2},   {0x302E, 0x302F, 0},   {0x3164, 0x3164, 0},
    {0x31E4, 0x31E5, 2},   {0x31EF, 0x31EF, 2},   {0x4DC0, 0x4DFF, 2},   {0xD7B0, 0xD7FF, 0},
    {0xFA6E, 0xFAFF, 2},   {0xFFA0, 0xFFA0, 0},   {0xFFF0, 0xFFF8, 0},   {0x10D69, 0x10D6D, 0},
    {0x10ECB, 0x10ECF, 0}, {0x10EF0, 0x10EFC, 0}, {0x110BD, 0x110BD, 1}, {0x110CD, 0x110CD, 1},
    {0x113B8, 0x113C0, 0}, {0x113C2, 0x113C2, 0}, {0x113C5, 0x113C5, 0}, {0x113C7, 0x113CA, 0},
    {0x113CC, 0x113D0, 0}, {0x113D2, 0x113D2, 0}, {0x113E1, 0x113E2, 0}, {0x11B60, 0x11B67, 0},
    {0x11DF0, 0x11DF0, 0}, {0x11F5A, 0x11F5A, 0}, {0x1611E, 0x1612F, 0}, {0x16FF0, 0x16FF1, 0},
    {0x16FF2, 0x16FF6, 2}, {0x187F8, 0x18CDA, 2}, {0x18CFF, 0x18D20, 2}, {0x18D80, 0x18DF2, 2},
    {0x18E00, 0x19191, 2}, {0x191A0, 0x191D2, 2}, {0x1B123, 0x1B128, 2}, {0x1B168, 0x1B168, 2},
    {0x1D127, 0x1D128, 0}, {0x1D250, 0x1D252, 0}, {0x1D25B, 0x1D25C, 0}, {0x1D25F, 0x1D25F, 0},
    {0x1D280, 0x1D281, 0}, {0x1D300, 0x1D356, 2}, {0x1D360, 0x1D376, 2}, {0x1E5EE, 0x1E5EF, 0},
    {0x1E6E3, 0x1E6E3, 0}, {0x1E6E6, 0x1E6E6, 0}, {0x1E6EE, 0x1E6EF, 0}, {0x1E6F5, 0x1E6F5, 0},
    {0x1F1AE, 0x1F1AE, 2}, {0x1F1E6, 0x1F1FF, 2}, {0x1F6D8, 0x1F6D9, 2}, {0x1F7DA, 0x1F7DA, 2},
    {0x1FA89, 0x1FAC6, 2}, {0x1FAC8, 0x1FAC8, 2}, {0x1FACC, 0x1FADD, 2}, {0x1FADF, 0x1FAEB, 2},
    {0x1FAEF, 0x1FAFA, 2}, {0x2A6E0, 0x2A6FF, 2}, {0x2B73A, 0x2B81F, 2}, {0x2CEA2, 0x2CEAF, 2},
    {0x2EBE1, 0x2FFFD, 2}, {0x3134B, 0x3134F, 2}, {0x323B0, 0x3FFFD, 2}, {0xE0000, 0xE0FFF, 0},
};

/* Indic_Syllabic_Category Virama and Invisible_Stacker: they join two consonants into one
 * cluster. */
static const uint32_t viramas[] = {
    0x94D,   0x9CD,   0xA4D,   0xACD,   0xB4D,   0xBCD,   0xC4D,   0xCCD,   0xD4D,
    0xDCA,   0x1039,  0x17D2,  0x1A60,  0x1B44,  0x1BAB,  0xA806,  0xA8C4,  0xA9C0,
    0xAAF6,  0x10A3F, 0x11046, 0x110B9, 0x11133, 0x111C0, 0x11235, 0x1134D, 0x113D0,
    0x11442, 0x114C2, 0x115BF, 0x1163F, 0x116B6, 0x11839, 0x1193E, 0x119E0, 0x11A47,
    0x11A99, 0x11C3F, 0x11D45, 0x11D97, 0x11F42,
};

/* Emoji that take one column unless a variation selector asks for the picture
 * (emoji-variation-sequences.txt). */
static const struct {
    uint32_t first, last;
} narrow_emoji[] = {
    {0xA9, 0xA9},       {0xAE, 0xAE},       {0x203C, 0x203C},   {0x2049, 0x2049},
    {0x2122, 0x2122},   {0x2139, 0x2139},   {0x2194, 0x2199},   {0x21A9, 0x21AA},
    {0x2328, 0x2328},   {0x23CF, 0x23CF},   {0x23ED, 0x23EF},   {0x23F1, 0x23F2},
    {0x23F8, 0x23FA},   {0x24C2, 0x24C2},   {0x25AA, 0x25AB},   {0x25B6, 0x25B6},
    {0x25C0, 0x25C0},   {0x25FB, 0x25FC},   {0x2600, 0x2604},   {0x260E, 0x260E},
    {0x2611, 0x2611},   {0x2618, 0x2618},   {0x261D, 0x261D},   {0x2620, 0x2620},
    {0x2622, 0x2623},   {0x2626, 0x2626},   {0x262A, 0x262A},   {0x262E, 0x262F},
    {0x2638, 0x263A},   {0x2640, 0x2640},   {0x2642, 0x2642},   {0x265F, 0x2660},
    {0x2663, 0x2663},   {0x2665, 0x2666},   {0x2668, 0x2668},   {0x267B, 0x267B},
    {0x267E, 0x267E},   {0x2692, 0x2692},   {0x2694, 0x2697},   {0x2699, 0x2699},
    {0x269B, 0x269C},   {0x26A0, 0x26A0},   {0x26A7, 0x26A7},   {0x26B0, 0x26B1},
    {0x26C8, 0x26C8},   {0x26CF, 0x26CF},   {0x26D1, 0x26D1},   {0x26D3, 0x26D3},
    {0x26E9, 0x26E9},   {0x26F0, 0x26F1},   {0x26F4, 0x26F4},   {0x26F7, 0x26F9},
    {0x2702, 0x2702},   {0x2708, 0x2709},   {0x270C, 0x270D},   {0x270F, 0x270F},
    {0x2712, 0x2712},   {0x2714, 0x2714},   {0x2716, 0x2716},   {0x271D, 0x271D},
    {0x2721, 0x2721},   {0x2733, 0x2734},   {0x2744, 0x2744},   {0x2747, 0x2747},
    {0x2763, 0x2764},   {0x27A1, 0x27A1},   {0x2934, 0x2935},   {0x2B05, 0x2B07},
    {0x1F170, 0x1F171}, {0x1F17E, 0x1F17F}, {0x1F321, 0x1F321}, {0x1F324, 0x1F32C},
    {0x1F336, 0x1F336}, {0x1F37D, 0x1F37D}, {0x1F396, 0x1F397}, {0x1F399, 0x1F39B},
    {0x1F39E, 0x1F39F}, {0x1F3CB, 0x1F3CE}, {0x1F3D4, 0x1F3DF}, {0x1F3F3, 0x1F3F3},
    {0x1F3F5, 0x1F3F5}, {0x1F3F7, 0x1F3F7}, {0x1F43F, 0x1F43F}, {0x1F441, 0x1F441},
    {0x1F4FD, 0x1F4FD}, {0x1F549, 0x1F54A}, {0x1F56F, 0x1F570}, {0x1F573, 0x1F579},
    {0x1F587, 0x1F587}, {0x1F58A, 0x1F58D}, {0x1F590, 0x1F590}, {0x1F5A5, 0x1F5A5},
    {0x1F5A8, 0x1F5A8}, {0x1F5B1, 0x1F5B2}, {0x1F5BC, 0x1F5BC}, {0x1F5C2, 0x1F5C4},
    {0x1F5D1, 0x1F5D3}, {0x1F5DC, 0x1F5DE}, {0x1F5E1, 0x1F5E1}, {0x1F5E3, 0x1F5E3},
    {0x1F5E8, 0x1F5E8}, {0x1F5EF, 0x1F5EF}, {0x1F5F3, 0x1F5F3}, {0x1F5FA, 0x1F5FA},
    {0x1F6CB, 0x1F6CB}, {0x1F6CD, 0x1F6CF}, {0x1F6E0, 0x1F6E5}, {0x1F6E9, 0x1F6E9},
    {0x1F6F0, 0x1F6F0}, {0x1F6F3, 0x1F6F3},
};

static int exception_width(uint32_t c)
{
    size_t low = 0, high = sizeof exceptions / sizeof *exceptions;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (c > exceptions[middle].last)
            low = middle + 1;
        else if (c < exceptions[middle].first)
            high = middle;
        else
            return exceptions[middle].width;
    }
    return -1;
}

static bool is_virama(uint32_t c)
{
    if (c < viramas[0])
        return false;
    for (size_t i = 0; i < sizeof viramas / sizeof *viramas; i++)
        if (viramas[i] == c)
            return true;
    return false;
}

static bool is_regional(uint32_t c)
{
    return c >= 0x1F1E6 && c <= 0x1F1FF;
}

static int code_point_width(uint32_t c)
{
    if (c >= 0x20 && c < 0x7F)
        return 1;
    int width = exception_width(c);
    return width >= 0 ? width : utf8proc_charwidth((utf8proc_int32_t)c);
}

static bool is_emoji(uint32_t c)
{
    if (utf8proc_get_property((utf8proc_int32_t)c)->boundclass !=
        UTF8PROC_BOUNDCLASS_EXTENDED_PICTOGRAPHIC)
        return false;
    if (code_point_width(c) == 2)
        return true;
    for (size_t i = 0; i < sizeof narrow_emoji / sizeof *narrow_emoji; i++)
        if (c >= narrow_emoji[i].first && c <= narrow_emoji[i].last)
            return true;
    return false;
}

/* True when c only changes what stands before it. */
static bool feed_joiner(struct width *w, uint32_t c)
{
    if (c == 0x200D) { /* zero width joiner: what it joins is no sign of its own */
        if (!w->after_virama) {
            w->skip_next = true;
            w->base_width = 0;
        }
        return true;
    }
    if (c == 0xFE0F && w->base_open) { /* as emoji: two columns */
        if (is_emoji(w->base) || w->base == '#' || w->base == '*' ||
            (w->base >= '0' && w->base <= '9'))
            w->cluster = 2;
        w->base_open = false;
        return true;
    }
    if (c == 0xFE0E && w->base_open) { /* as text: one */
        if (is_emoji(w->base) && w->base_width == 2 && w->cluster > 0)
            w->cluster--;
        w->base_open = false;
        return true;
    }
    /* A skin tone. */
    return c >= 0x1F3FB && c <= 0x1F3FF && (is_emoji(w->base) || is_regional(w->base));
}

void width_feed(struct width *w, uint32_t c)
{
    uint32_t regional = w->regional;
    w->regional = is_regional(c) ? regional + 1 : 0;
    if (w->skip_next) {
        w->skip_next = w->after_virama = false;
        return;
    }
    if (feed_joiner(w, c))
        return;
    if (is_regional(c) && regional % 2 == 1) { /* the second half of a flag */
        w->base = c;
        return;
    }
    int width = code_point_width(c);
    if (width > 0) {
        if (w->after_virama) {
            w->cluster = 2;
        } else {
            w->total += w->cluster;
            w->cluster = (uint32_t)width;
        }
        w->base = c;
        w->base_width = width;
        w->base_open = true;
        w->after_virama = false;
    } else if (is_virama(c)) {
        w->after_virama = true;
    } else {
        w->after_virama = false;
        if (w->base_open && utf8proc_category((utf8proc_int32_t)c) == UTF8PROC_CATEGORY_MC) {
            w->cluster = 2;
            w->base_open = false;
        }
    }
}

uint32_t format_width(struct bytes text)
{
    struct width w = {0};
    while (text.n > 0) {
        uint32_t c;
        size_t used = utf8_read(text.p, text.n, &c);
        if (used == 0) {
            c = '?';
            used = 1;
        }
        if (c >= 0x20 && (c < 0x7F || c >= 0xA0))
            width_feed(&w, c);
        text = bytes_skip(text, used);
    }
    return width_end(&w);
}
